// Package function defines a task that is written in Go, as its own process sees it. Package slave
// has the same types as Func, Funcs and FuncTask, and package framework/task builds typed functions
// on them.
package function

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
)

// A Task describes the task that a Func runs as.
type Task struct {
	Framework string
	Task      string
	Role      string
	Container string
	Data      []byte // of offer.Task
	Sandbox   string // the working directory
	// Envelope is what a durable launcher has sent along with Data. Package framework/task reads it.
	Envelope []byte
}

// A Func is a task in Go. It runs in a process of its own, with stdout and stderr in the sandbox.
// Nil is exit status 0, an error is printed to stderr and is 1, and a panic is 2. ctx ends when the
// task is asked to stop.
type Func func(ctx context.Context, task Task) error

// Funcs are functions by the name that offer.Task.Function uses.
type Funcs map[string]Func

// Run is the whole life of a function's process, and returns its exit status. It reads the task's
// Data from in. slave.Supervise calls it for the built-in runner. A runner of your own with
// isolation.FeatureFunctions calls it in the process that it starts, with Spec.Data as in.
func Run(name string, funcs Funcs, in io.ReadCloser) int {
	f, ok := funcs[name]
	if !ok {
		fmt.Fprintf(os.Stderr, "function %q: this program registers no function of that name\n", name)
		return 127
	}
	data, err := io.ReadAll(in)
	_ = in.Close()
	if err != nil {
		fmt.Fprintf(os.Stderr, "function %q: read its data: %v\n", name, err)
		return 126
	}
	dir, _ := os.Getwd()
	task := Task{Framework: os.Getenv("MESOS_FRAMEWORK_ID"), Task: os.Getenv("MESOS_TASK_ID"), Role: os.Getenv("MESOS_ALLOCATION_ROLE"),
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
