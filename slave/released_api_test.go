//go:build integration

package slave_test

import (
	"context"

	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/isolation/supervisor"
	"github.com/meros-project/meros/slave"
)

// These declarations compile only while the types that moved to package function keep the names and
// shapes that were released. apidiff cannot check them, because they are aliases.
var (
	_ func(supervisor.Funcs)                     = slave.Supervise
	_ func(slave.Funcs)                          = supervisor.Main
	_ func(...task.AnyFunction) supervisor.Funcs = task.Funcs

	_ map[string]supervisor.Func                   = slave.Funcs{}
	_ func(context.Context, supervisor.Task) error = slave.Func(nil)
	_ func(supervisor.Task, []byte) error          = slave.FuncTask.SetResult

	_ = supervisor.Task{
		Framework: string(""), Task: string(""), Role: string(""), Container: string(""), Data: []byte{}, Sandbox: string(""),
	}
)
