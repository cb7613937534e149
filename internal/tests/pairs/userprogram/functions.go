package userprogram

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/meros-project/meros/framework/task"
)

// A Call is the input of Script.
type Call struct {
	Steps  []string // keys of steps
	Script string
}

// Script takes the steps of its call, and then runs its shell script.
var Script = task.Func("script", func(ctx context.Context, call Call) (bool, error) {
	for _, name := range call.Steps {
		if err := steps[name](ctx); err != nil {
			return false, fmt.Errorf("%s: %w", name, err)
		}
	}
	if call.Script == "" {
		return true, nil
	}
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", call.Script)
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return true, cmd.Run()
})

var double = task.Func("double", func(_ context.Context, n int) (int, error) { return 2 * n, nil })

// steps are what only a function can ask for. Each fails unless it has its effect.
var steps = map[string]func(context.Context) error{
	"sleep": func(ctx context.Context) error { return task.Sleep(ctx, "nap", 100*time.Millisecond) },
	"child": func(ctx context.Context) error {
		n, err := double.Start(ctx, "child", 21).Wait()
		return expect(n, 42, err)
	},
	"signal": func(ctx context.Context) error {
		_, err := task.WaitSignal[bool](ctx, "wait", "approval", 100*time.Millisecond)
		if errors.Is(err, task.ErrNoSignal) {
			return nil
		}
		return expect("a signal", "a timeout", err)
	},
	"checkpoint": func(ctx context.Context) error {
		if found, err := task.LoadCheckpoint(ctx, new(int)); found || err != nil {
			return err
		}
		if err := task.SaveCheckpoint(ctx, 1); err != nil {
			return err
		}
		return task.RetryAfter(time.Second, errors.New("it has found no checkpoint"))
	},
	"header": func(ctx context.Context) error { return expect(task.Header(ctx, "colour"), "green", nil) },
	"file":   roundTripFile,
}

func expect[T comparable](got, want T, err error) error {
	if err == nil && got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return err
}

func writeInput(ctx context.Context) (task.File, error) {
	return task.WriteFile(ctx, func(w io.Writer) error {
		_, err := io.WriteString(w, "input")
		return err
	})
}

func roundTripFile(ctx context.Context) error {
	file, err := writeInput(ctx)
	if err != nil {
		return err
	}
	r, err := file.Open(ctx)
	if err != nil {
		return err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return expect(string(content), "input", err)
}
