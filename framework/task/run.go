package task

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/timelimit"
	"github.com/meros-project/meros/isolation/function"
	"github.com/meros-project/meros/offer"
)

// AnyFunction is a *Function with any input and output types.
type AnyFunction interface {
	definition() *definition
}

// Funcs returns the slave.Funcs that run these functions, in processes of their own and in workers.
// Pass all of a program's functions in one call. Plain slave.Func entries may be added to the map.
// Funcs panics if two different functions have the same name.
//
// A program with more than 1,022 functions does not announce them to the master. Any call may then try
// its slave, and moves on without using a retry if the function is missing.
func Funcs(functions ...AnyFunction) function.Funcs {
	byName, funcs := map[string]*definition{}, function.Funcs{}
	for _, f := range append(slices.Clip(functions), mapGroup) {
		d := f.definition()
		if other := byName[d.name]; other != nil && other != d {
			panic(fmt.Errorf("task: two functions are named %q (allowed: one for each name)", d.name))
		}
		byName[d.name], funcs[d.name] = d, d.runProcess
	}
	funcs[warmcall.Worker] = func(ctx context.Context, _ function.Task) error { return runWorker(ctx, byName) }
	return funcs
}

// A process hosts the one attempt that its process runs.
type process struct {
	task  function.Task
	ended chan error
}

// runProcess is the whole life of a process that runs one call. Its error goes to the task's stderr.
func (d *definition) runProcess(ctx context.Context, t function.Task) error {
	if err := t.RequireResult(); err != nil {
		return err
	}
	p := &process{task: t, ended: make(chan error, 1)}
	a := &attempt{def: d, id: offer.TaskID(t.Task), host: p, pace: paceProcess}
	deadline, _ := ctx.Deadline()
	a.Context, a.cancel = timelimit.Context(context.WithoutCancel(ctx), deadline)
	defer context.AfterFunc(ctx, func() { a.cancel(errStopKilled) })()
	go a.run(t.Envelope, t.Data)
	return <-p.ended
}

func (p *process) progress(a *attempt, r envelope.Report) {
	if err := p.task.SetProgress(r.Encode()); err != nil {
		Logger(a).Warn("failed to report progress", "err", err)
	}
}

// pagePoll is how often a process looks for the file in which its slave passes on a page.
const pagePoll = 10 * time.Millisecond

func (p *process) receive(ctx context.Context) []byte {
	select {
	case <-ctx.Done():
		return nil
	case <-time.After(pagePoll):
	}
	path := filepath.Join(cmp.Or(os.Getenv("MESOS_SANDBOX"), p.task.Sandbox), envelope.PageFile(p.task.Container))
	if near, err := filepath.Rel(p.task.Sandbox, path); err == nil && !readable(path) {
		path = near // the task's user may not search a directory above the sandbox
	}
	data, _ := os.ReadFile(path)
	if !json.Valid(data) { // it is missing, or being written
		return nil
	}
	_ = os.Remove(path)
	return data
}

func readable(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrPermission)
}

func (p *process) end(_ *attempt, result []byte, r *envelope.Report) {
	if r == nil {
		p.ended <- p.task.SetResult(result)
		return
	}
	p.ended <- errors.Join(errors.New(strings.TrimSpace(r.Text+"\n"+r.Stack)), p.task.SetResult(r.Encode()))
}

// abandon has nothing to do: the process exits once the attempt has ended.
func (p *process) abandon() {}
