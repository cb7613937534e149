//go:build unix

package supervisor

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/taskdir"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// takeOver follows a container of an earlier run of the slave to its end. With adopted, that run
// has reported it as started.
func (c *container) takeOver(adopted bool) {
	c.recovered = true
	c.markPrepared()
	if c.spec == nil {
		var o launchRecord
		if readRecord(c.dir, launchKind, &o) == nil {
			c.spec = o.Spec
		}
	}
	c.findSupervisor()
	c.reconnect()
	c.finish(adopted)
}

// reconnect monitors the container if its supervisor is still there. A shortage in the slave or a
// full backlog does not mean that the supervisor has gone, so it is waited out.
func (c *container) reconnect() {
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: time.Second}
	for {
		conn, err := net.Dial("unix", filepath.Join(c.dir, socketFile))
		if err == nil {
			c.monitor(conn)
			return
		}
		var errno syscall.Errno
		passing := errors.As(err, &errno) && (errno.Temporary() || errno == syscall.ENOMEM || errno == syscall.ENOBUFS)
		if !passing || !backoff.Wait(c.r.ctx) {
			return
		}
	}
}

// removeOrphan kills a container that the slave does not know, unless it has ended, and removes its
// files.
func (c *container) removeOrphan(ended bool) {
	// The PIDs of a container that has ended may belong to other processes by now.
	ended = ended || readRecord(c.dir, exitKind, &exitReport{}) == nil
	if !ended {
		c.r.cfg.Logger.Warn("killing an orphaned container", "dir", c.dir)
	}
	if _, _, err := fenceAttempts(c.dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.r.cfg.Logger.Warn("failed to kill an orphaned container", "dir", c.dir, "err", err)
	}
	c.reconnect()
	if c.r.ctx.Err() != nil || c.id != "" && !c.killUntilEmpty(c.r.ctx) {
		return // the slave's next run finds the directory, and goes on
	}
	if !ended {
		killRemains(c.dir)
	}
	if c.id != "" {
		c.cleanup()
	}
	_ = os.RemoveAll(c.dir)
}

// monitor talks to the supervisor until it closes the connection or the Runner is closed. It puts
// the first process under control, opens its gate and reports its start. It returns whether the
// supervisor has sent anything.
func (c *container) monitor(conn net.Conn) (answered bool) {
	ctx, cancel := context.WithCancel(c.r.ctx)
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	wg := goexit.Group{Exited: c.r.cfg.Exited}
	defer func() {
		_ = conn.Close()
		cancel()
		wg.Wait()
	}()
	wg.Go(func() { c.sendCommands(ctx, conn) })
	lines := bufio.NewReader(conn)
	attached := false
	var started atomic.Bool
	var st state
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return answered
		}
		answered = true
		if c.parseState(line, &st) != nil || c.orphan {
			continue
		}
		if !attached {
			attached = true
			err := c.r.cfg.Isolation.Attach(ctx, c.id, st.Process.PID)
			switch {
			case err != nil && ctx.Err() != nil: // it waits at its gate for the slave's next run
			case err != nil && c.recovered:
				first := st.Process
				wg.Go(func() { c.retryAttach(ctx, first, &started, err) })
			case err != nil:
				c.attachErr = err
				c.killForLimit(isolation.Limitation{Reason: offer.ReasonContainerLaunchFailed, Message: err.Error()})
			case !st.Started:
				_, _ = conn.Write([]byte(commandGo + "\n"))
			}
			if c.r.cfg.Isolation.Watches() {
				wg.Go(func() { c.watchLimits(ctx) })
			}
		}
		if st.Started && !started.Swap(true) {
			c.emit(isolation.Event{Kind: isolation.Started, PID: st.Process.PID})
		}
	}
}

// retryAttach repeats a failed Attach of a recovered container. A running task has been under
// control since its start, so it is not killed for an error that may pass.
func (c *container) retryAttach(ctx context.Context, first proctree.ID, started *atomic.Bool, err error) {
	backoff := retry.Backoff{First: time.Second, Max: time.Minute}
	for backoff.Wait(ctx) {
		if !first.Alive() {
			return // its supervisor reports how it ended
		}
		if !started.Load() { // it waits at its gate
			c.killForLimit(isolation.Limitation{Reason: offer.ReasonContainerLaunchFailed, Message: err.Error()})
			return
		}
		c.r.cfg.Logger.Error("failed to take over a running container; will retry", "container", c.id, "err", err)
		if err = c.r.cfg.Isolation.Attach(ctx, c.id, first.PID); err == nil {
			return
		}
	}
}

// sendCommands passes kills, signals and lease renewals on to the supervisor.
func (c *container) sendCommands(ctx context.Context, conn net.Conn) {
	sentKill, sentLease := killNone, time.Duration(0)
	for {
		sentLease = c.sendLease(conn, sentLease)
		c.sendSignals(conn)
		switch level := c.requestedKill(); {
		case level <= sentKill:
		case level == killGraceful:
			sentKill = level
			_, _ = conn.Write([]byte(commandTerm + "\n"))
		default:
			sentKill = level
			_, _ = conn.Write([]byte(commandKill + "\n"))
			c.killUntilEmpty(ctx) // a cgroup also catches what forks faster than the supervisor kills
		}
		select {
		case <-c.wake:
		case <-ctx.Done():
			return
		}
	}
}

// finish cleans up and reports how the container ended. Its supervisor is done with it, or dead.
func (c *container) finish(adopted bool) {
	if c.r.ctx.Err() != nil {
		return
	}
	var rep exitReport
	err := readRecord(c.dir, exitKind, &rep)
	if !c.killUntilEmpty(c.r.ctx) {
		return
	}
	if err != nil {
		killRemains(c.dir)
	}
	l := c.lastLimitation()
	ev := isolation.Event{Kind: isolation.Exited, Exit: rep.Exit, Known: err == nil && !rep.Unknown, Unsignalled: rep.Unsignalled}
	interrupted := err != nil || rep.Shutdown || rep.Expired || c.requestedKill() != killNone
	if interrupted && c.survives(l) {
		// It is reported, but not as the reason: a preemption or a lost host must still restart the job.
		ev.Message, ev.Limitation = l.Message, l.Resources
		l = nil
	}
	ev.CPUTime, ev.PeakMemory = c.totals(&rep)
	ev.PeakRSS = c.peakRSS(&rep, ev.PeakMemory)
	c.cleanup()
	switch {
	case err == nil && rep.Failed != "" && !adopted:
		reason, message := offer.ReasonContainerLaunchFailed, rep.Failed
		if rep.Expired {
			reason = offer.ReasonLeaseExpired
		}
		if l != nil {
			reason, message, rep.startCause = l.Reason, l.Message, causeOf(c.attachErr)
		}
		c.emitStartFailed(reason, startError{message, rep.startCause})
		return
	case err == nil && rep.Failed != "":
		ev.Known, ev.Exit = false, offer.Exit{}
		ev.Reason, ev.Message = offer.ReasonContainerLaunchFailed, rep.Failed
	case rep.Shutdown:
		ev.Exit, ev.Message = offer.Exit{}, "the task's supervisor got SIGTERM, as when its host shuts down; the task "+rep.Exit.String()
	case errors.Is(err, errDamaged):
		ev.Message = "the task's result cannot be read: " + err.Error()
	case err != nil:
		ev.Message, ev.Err = c.explainMissingResult()
	}
	if rep.Expired {
		ev.Reason, ev.Message = offer.ReasonLeaseExpired, c.leaseMessage()
	}
	if l != nil {
		ev.Reason, ev.Message, ev.Limitation = l.Reason, l.Message, l.Resources
	}
	c.emit(ev)
}

// explainMissingResult finds out whether a supervisor has taken the container. None can afterwards.
// The cause is taskdir.ErrUnclaimed if none has, or fs.ErrNotExist if the container has no directory.
func (c *container) explainMissingResult() (message string, cause error) {
	ran, _, err := fenceAttempts(c.dir)
	if err == nil && !ran {
		return taskdir.ErrUnclaimed.Error(), taskdir.ErrUnclaimed
	}
	return "the task's supervisor ended without a result" + c.supervisorLog(), err
}

// survives reports whether the container has asked to go on after a limitation, which may be nil.
func (c *container) survives(l *isolation.Limitation) bool {
	if l == nil || l.Reason != offer.ReasonContainerLimitationMemory {
		return false
	}
	request := offer.Variable{Name: jobvars.OOMKill, Value: jobvars.OneProcess}
	return c.spec != nil && c.spec.Command != nil && slices.Contains(c.spec.Command.Environment, request)
}

// An accountant is an isolator that counts what all processes of a container have used.
type accountant interface {
	Totals(container string) (cpuTime time.Duration, peakMemory uint64)
}

// totals returns what the container has used. The report is the second choice, because it misses
// processes that were not waited for. It must be called before cleanup.
func (c *container) totals(rep *exitReport) (cpuTime time.Duration, peakMemory uint64) {
	for _, iso := range c.r.cfg.Isolation {
		if a, ok := iso.(accountant); ok {
			cpuTime, peakMemory = a.Totals(c.id)
		}
	}
	return cmp.Or(cpuTime, rep.CPUTime) + rep.OutputTime, cmp.Or(peakMemory, rep.PeakMemory)
}

// An rssSampler is an isolator that remembers the highest sampled RSS of all processes of a container.
type rssSampler interface {
	PeakRSS(container string) uint64
}

// peakRSS takes the higher of two lower bounds: samples miss brief peaks, and the report has only the
// largest process. It must be called before cleanup.
func (c *container) peakRSS(rep *exitReport, peakMemory uint64) uint64 {
	peak := min(rep.PeakMemory, peakMemory) // a process also maps pages that are charged to others
	for _, iso := range c.r.cfg.Isolation {
		if sampler, ok := iso.(rssSampler); ok {
			peak = max(peak, sampler.PeakRSS(c.id))
		}
	}
	return peak
}

// supervisorLog returns the supervisor's explanation for a missing result, as the end of a message.
func (c *container) supervisorLog() string {
	logged, _ := os.ReadFile(filepath.Join(c.dir, logFile))
	text := string(logged)
	if text == "" {
		text = c.supervisor.lastWords()
	}
	if text == "" {
		return ""
	}
	return ": " + text[:min(len(text), maxLogBytes)]
}
