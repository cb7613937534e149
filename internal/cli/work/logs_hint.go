package work

import (
	"context"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/master/client"
)

// maxHintTasks is how many tasks are asked whether they have written to standard error.
const maxHintTasks = 3

// A stderrHint passes on the output of meros logs. If there is none, it points to standard error.
type stderrHint struct {
	*resolver
	name     string // as typed
	out      io.Writer
	needless atomic.Bool
}

func newStderrHint(r *resolver, name string, out io.Writer, opts client.OutputOptions) *stderrHint {
	h := &stderrHint{resolver: r, name: name, out: out}
	h.needless.Store(opts.Stderr || opts.Call || opts.Tail < 0)
	return h
}

func (h *stderrHint) Write(b []byte) (int, error) {
	if len(b) > 0 {
		h.needless.Store(true)
	}
	return h.out.Write(b)
}

// wanted is false for a failed batch command, whose standard error is shown anyway.
func (h *stderrHint) wanted(s *subject) bool {
	failedCommand := s.batch.State == job.Failed && s.batch.Function == ""
	return !h.needless.Load() && !failedCommand
}

func (h *stderrHint) print(s *subject) {
	if !h.needless.Swap(true) {
		cmdutil.PrintNotice(h.cmd.ErrOrStderr(), "%s has written only to standard error; meros logs %s --stderr prints that", s, cmdutil.ShellWord(h.name))
	}
}

// check asks the slaves of the latest tasks. What cannot be read gets no hint.
func (h *stderrHint) check(ctx context.Context, s *subject, tasks []client.Task) {
	ctx, cancel := silence.Limit(ctx, lastLinesWait)
	defer cancel()
	for _, t := range tasks[max(0, len(tasks)-maxHintTasks):] {
		if !h.wanted(s) {
			return
		}
		var tail tailBuffer
		_ = h.master.Output(ctx, t, &tail, client.OutputOptions{Stderr: true, Tail: 1})
		if len(tail) > 0 {
			h.print(s)
		}
	}
}

// checkStored is check for a batch job that has stored its logs.
func (h *stderrHint) checkStored(s *subject) {
	if !h.wanted(s) {
		return
	}
	ctx := h.cmd.Context()
	store := &files.Client{Transport: h.master, Patience: time.Second}
	jobs, _ := endedJobs(ctx, s.launcher, s.batch, maxHintTasks)
	for _, j := range jobs {
		tree, _ := store.Tree(ctx, j.Logs)
		if slices.ContainsFunc(tree.Entries, func(e files.Entry) bool { return e.Path == "stderr" && e.Size() > 0 }) {
			h.print(s)
		}
	}
}

// watch checks at growing intervals while tasks are followed, until stop is called.
func (h *stderrHint) watch(s *subject, tasks []client.Task) (stop func()) {
	ctx, cancel := context.WithCancel(h.cmd.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		for pause := logPoll; retry.Sleep(ctx, pause) && h.wanted(s); pause *= 2 {
			h.check(ctx, s, tasks)
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}
