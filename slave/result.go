package slave

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/resultfile"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// progressInterval is how often the slave reads the progress of its function tasks.
const progressInterval = time.Second

// mayBeFunction is also true of any adopted task, whose spec has neither command nor function.
func mayBeFunction(spec *isolation.Spec) bool {
	return spec != nil && spec.Task != "" && spec.Command == nil
}

// addResult completes the end of a function task with the bytes that it passed to SetResult, and
// with the error that a typed function reports in them. A task that owed a result and exited with
// status 0 without it has failed.
func (s *Slave) addResult(ev *slavecore.Exited) {
	s.live.mu.Lock()
	spec := s.live.specs[ev.Container]
	s.live.mu.Unlock()
	if !mayBeFunction(spec) {
		return
	}
	var err error
	ev.Result, err = resultfile.ReadResult(spec.Sandbox, ev.Container)
	switch {
	case errors.Is(err, resultfile.ErrResultMissing):
		if ev.Known && ev.Exit.Success() && ev.Reason == offer.ReasonNone {
			ev.Reason, ev.Message = offer.ReasonCommandExecutorFailed, "exited with status 0 before the function returned"
		}
		ev.Result, _ = resultfile.ReadProgress(spec.Sandbox, ev.Container) // the next attempt gets its checkpoint
	case err != nil:
		s.cfg.Logger.Warn("discarding the result of a function task", "framework", spec.Framework, "task", spec.Task, "err", err)
	case ev.Known && !ev.Exit.Success() && ev.Reason == offer.ReasonNone:
		if r := envelope.ParseReport(ev.Result); r != nil && r.Kind != envelope.Killed {
			ev.Message, ev.Yielded = r.Message(), r.Yields()
		}
	case len(ev.Result) > 0 && ev.Exit.Success():
		s.reportFinalCheckpoint(spec)
	}
}

// reportFinalCheckpoint passes on the state that a workflow has saved since watchProgress last looked.
func (s *Slave) reportFinalCheckpoint(spec *isolation.Spec) {
	data, _ := resultfile.ReadProgress(spec.Sandbox, spec.Container) // only the task can spoil the file
	if r := envelope.ParseReport(data); r != nil && r.Workflow {
		s.loop.Complete(slavecore.Progressed{Container: spec.Container, Data: data, Final: true})
	}
}

// watchProgress passes the progress of function tasks on to the core until ctx ends.
func (s *Slave) watchProgress(ctx context.Context) {
	for retry.Sleep(ctx, progressInterval); ctx.Err() == nil; retry.Sleep(ctx, progressInterval) {
		var specs []*isolation.Spec
		s.live.mu.Lock()
		for _, spec := range s.live.specs {
			if mayBeFunction(spec) {
				specs = append(specs, spec)
			}
		}
		s.live.mu.Unlock()
		for _, spec := range specs {
			if data, _ := resultfile.ReadProgress(spec.Sandbox, spec.Container); len(data) > 0 { // only the task can spoil the file
				s.loop.Complete(slavecore.Progressed{Container: spec.Container, Data: data})
			}
		}
	}
}

const (
	// maxPageWriters bounds the pages in flight. A function asks again for one that is dropped.
	maxPageWriters = 16
	// After a page, a function's progress is read nextRequestPolls times, since it may ask for another.
	nextRequestPolls    = 10
	nextRequestInterval = 25 * time.Millisecond
)

// deliverPage hands a function's process the results that it has asked its launcher for.
func (s *Slave) deliverPage(e slavecore.SendFunction) {
	s.live.mu.Lock()
	spec := s.live.specs[e.Container]
	s.live.mu.Unlock()
	if !mayBeFunction(spec) {
		return
	}
	if s.live.pageWriters.Add(1) > maxPageWriters {
		s.live.pageWriters.Add(-1)
		return
	}
	s.wg.Go(func() {
		defer s.live.pageWriters.Add(-1)
		var page struct{ Task string }
		if json.Unmarshal(e.Data, &page) != nil || page.Task != string(spec.Task) { // it may be for an executor that has ended
			return
		}
		if err := writePage(spec, e.Data); err != nil {
			s.cfg.Logger.Warn("failed to give a function the results of its children", "framework", spec.Framework, "task", spec.Task, "err", err)
			return
		}
		for range nextRequestPolls {
			time.Sleep(nextRequestInterval)
			if data, _ := resultfile.ReadProgress(spec.Sandbox, spec.Container); len(data) > 0 {
				s.loop.Complete(slavecore.Progressed{Container: spec.Container, Data: data})
			}
		}
	})
}

// writePage writes only to a file that it has created, because the task controls the sandbox and the
// slave may be root. A reader tells a partial page by its JSON.
func writePage(spec *isolation.Spec, data []byte) error {
	root, err := os.OpenRoot(spec.Sandbox)
	if err != nil {
		return err
	}
	defer root.Close()
	sandbox, err := root.Stat(".")
	if err != nil {
		return err
	}
	name := envelope.PageFile(spec.Container)
	_ = root.Remove(name) // or else it cannot be created
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = chownLike(f, sandbox); err == nil {
		_, err = f.Write(data)
	}
	return errors.Join(err, f.Close())
}
