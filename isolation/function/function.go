// Package function defines a task that is written in Go, as its own process sees it. Package slave
// has the same types as Func, Funcs and FuncTask, and package framework/task builds typed functions
// on them.
package function

import "context"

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
