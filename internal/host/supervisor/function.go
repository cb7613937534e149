package supervisor

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/timelimit"
	"github.com/meros-project/meros/isolation/function"
)

// dataDescriptor is where a function task finds its Data.
const dataDescriptor = 3

// runFunction is the whole life of a function's process, and returns its exit status.
func runFunction(name string, funcs function.Funcs) int {
	_ = os.Unsetenv(roleVariable)
	f, ok := funcs[name]
	if !ok {
		fmt.Fprintf(os.Stderr, "function %q: this program registers no function of that name\n", name)
		return 127
	}
	in := os.NewFile(dataDescriptor, "data")
	data, err := io.ReadAll(in)
	_ = in.Close()
	if err != nil {
		fmt.Fprintf(os.Stderr, "function %q: read its data: %v\n", name, err)
		return 126
	}
	dir, _ := os.Getwd()
	task := function.Task{Framework: os.Getenv("MESOS_FRAMEWORK_ID"), Task: os.Getenv("MESOS_TASK_ID"), Role: os.Getenv("MESOS_ALLOCATION_ROLE"),
		Container: os.Getenv("MEROS_CONTAINER_ID"), Sandbox: dir}
	task.Envelope, task.Data = envelope.Split(data)
	os.Args = []string{name}
	deadline, _ := time.Parse(time.RFC3339Nano, os.Getenv("MEROS_TASK_DEADLINE")) // zero without a limit
	ctx, stop := timelimit.Context(context.Background(), deadline)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() { // ends with the process
		<-signals
		stop(nil)
	}()
	if err := f(ctx, task); err != nil {
		fmt.Fprintf(os.Stderr, "function %q: %v\n", name, err)
		return 1
	}
	return 0
}
