package slave

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/host/supervisor"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/workdir"
)

const (
	trialTimeout = 30 * time.Second
	trialProgram = "/bin/sh"
	// A trial follows trialAfter failed starts in a row, and is repeated every trialEvery while it fails.
	trialAfter = 3
	trialEvery = 10 * time.Second
)

// trials tells a broken host from broken tasks.
type trials struct {
	run          func(context.Context) isolation.Event // nil if a trial says nothing about this slave
	failedStarts atomic.Int32

	mu      sync.Mutex // held during a trial
	last    time.Time
	failing bool
}

// countFailedStart returns when the core has the result of any trial that is due or in progress.
func (s *Slave) countFailedStart(ctx context.Context) {
	t := &s.trials
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.run != nil && !t.failing && t.failedStarts.Add(1) >= trialAfter && time.Since(t.last) >= selfCheckEvery {
		s.runTrial(ctx)
	}
}

// repeatTrials finds out when a broken host works again, until ctx ends.
func (s *Slave) repeatTrials(ctx context.Context) {
	for retry.Sleep(ctx, trialEvery); ctx.Err() == nil; retry.Sleep(ctx, trialEvery) {
		s.trials.mu.Lock()
		if s.trials.failing {
			s.runTrial(ctx)
		}
		s.trials.mu.Unlock()
	}
}

// runTrial requires trials.mu.
func (s *Slave) runTrial(ctx context.Context) {
	t := &s.trials
	ev := t.run(ctx)
	t.failedStarts.Store(0)
	t.last, t.failing = time.Now(), ctx.Err() == nil && launchFailed(ev) && !lacksShell(ev)
	if !t.failing {
		ev.Message = ""
	}
	s.measured(func(m *slavecore.Checked) { m.LaunchError = ev.Message })
}

func launchFailed(ev isolation.Event) bool {
	return ev.Kind == isolation.StartFailed && ev.Reason == offer.ReasonContainerLaunchFailed
}

// tryLaunch starts a real task before the slave registers. A slave that can start nothing would
// otherwise be offered, and fail every task. It returns an error only for a lasting fault.
func (s *Slave) tryLaunch(ctx context.Context, runner *supervisor.Runner, chain isolation.Chain) error {
	// The program's own isolators may rightly refuse a container that belongs to no framework.
	builtin := slices.DeleteFunc(slices.Clone(chain), func(i isolation.Isolator) bool { return !slices.Contains(Isolators(), i.Name()) })
	if !slices.ContainsFunc(builtin, func(i isolation.Isolator) bool { return i.Name() == "process" }) {
		return nil
	}
	if !s.imagesOnly() {
		s.trials.run = func(ctx context.Context) isolation.Event { return s.trial(ctx, runner, builtin) }
	}
	if s.cfg.SkipTrialLaunch {
		return nil
	}
	switch ev := s.trial(ctx, runner, builtin); {
	case ctx.Err() != nil:
		return ctx.Err()
	case ev.Kind == isolation.Exited && ev.Known && ev.Exit.Success(), lacksShell(ev):
	case lastingFailure(ev) && !s.imagesOnly():
		return fmt.Errorf("slave: cannot start tasks on this host: a trial launch failed: %s", ev.Message)
	default:
		s.cfg.Logger.Warn("a trial launch did not succeed; tasks may fail to start", "exit", ev.Exit.String(), "err", ev.Message)
	}
	return nil
}

// trial runs a shell that does nothing, and returns how it ended.
func (s *Slave) trial(ctx context.Context, runner *supervisor.Runner, chain isolation.Chain) isolation.Event {
	spec := &isolation.Spec{Container: "trial-" + strings.ToLower(rand.Text()), Task: "trial", Tied: true,
		Sandbox:   filepath.Join(s.workDir.Path, "slaves", ".trial"),
		Command:   &offer.Command{Value: trialProgram, Arguments: []string{trialProgram, "-c", ":"}},
		Resources: resource.Must("cpus:1;mem:128")}
	_ = os.RemoveAll(spec.Sandbox) // of a run that was killed
	defer os.RemoveAll(spec.Sandbox)
	defer s.sandboxLinks.remove(spec.Sandbox)
	var ev isolation.Event
	err := workdir.MakeDirs(spec.Sandbox)
	if err == nil {
		limited, cancel := context.WithTimeout(ctx, trialTimeout)
		defer cancel()
		ev, err = runner.Try(limited, spec, chain)
	}
	if err != nil {
		ev = isolation.Event{Kind: isolation.StartFailed, Reason: offer.ReasonContainerLaunchFailed, Message: err.Error(), Err: err}
	}
	return ev
}

// lacksShell reports whether a trial failed only at its last step, on a host without a shell.
func lacksShell(ev isolation.Event) bool {
	_, err := os.Stat(trialProgram)
	return err != nil && errors.Is(ev.Err, exec.ErrNotFound)
}

// lastingFailure reports whether a trial's end means that no task can start. A shortage passes, and
// the running tasks need their slave meanwhile. A refusal of the default user spares other users.
func lastingFailure(ev isolation.Event) bool {
	shortages := []error{context.DeadlineExceeded, syscall.ENOSPC, syscall.EDQUOT, syscall.EAGAIN, syscall.ENOMEM, syscall.EMFILE, syscall.ENFILE}
	return launchFailed(ev) && !slices.ContainsFunc(shortages, func(e error) bool { return errors.Is(ev.Err, e) })
}

// imagesOnly reports whether the slave can run images although it can run nothing else: a task's own
// /dev/shm hides a sandbox in the host's, unless the task has its own root.
func (s *Slave) imagesOnly() bool {
	store := s.cfg.Image.Store
	dir, _ := filepath.EvalSymlinks(s.workDir.Path)
	return s.images != nil && len(store.Folders)+len(store.Registries) > 0 && strings.HasPrefix(dir, "/dev/shm/")
}
