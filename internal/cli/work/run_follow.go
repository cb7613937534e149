package work

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/api/wording"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/offer"
)

const (
	// firstNotice and nextNotice are when `meros run` says what it waits for.
	firstNotice = 3 * time.Second
	nextNotice  = 30 * time.Second
	// killTimeout is how long it waits for the slave to confirm a kill, and then again for the
	// command's end. It exceeds offer.DefaultKillGrace.
	killTimeout = 5 * time.Second
	// teardownTimeout is how long it waits for a master to confirm that it leaves.
	teardownTimeout = 5 * time.Second
	// checkEvery is how often it looks for a job that can never start, or never end.
	checkEvery = 100 * time.Millisecond
)

// follow runs the session until the job has ended and all of its output is here.
func (j *runJob) follow(ctx context.Context, cfg framework.Config) error {
	if err := j.start(cfg.Roles[0]); err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	session, err := framework.New(cfg, j)
	if err != nil {
		return &cmdutil.UsageError{Err: err}
	}
	signal.Ignore(syscall.SIGPIPE) // a closed pipe must come as an error, so that the command is killed
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	result, lasting, copied := make(chan error, 1), make(chan error, 1), make(chan struct{})
	go func() { result <- session.Run(running) }()
	go func() {
		if err, never := j.trouble(running); never {
			lasting <- err
		}
	}()
	// leave tears the framework down, which kills whatever is left of the job.
	leave := func(outcome error) error {
		if err := session.Teardown(); err != nil {
			return cmp.Or(outcome, err)
		}
		select {
		case <-result:
		case <-time.After(teardownTimeout): // the failover timeout cleans up
		}
		return outcome
	}
	notice := time.NewTimer(firstNotice)
	defer notice.Stop()
	check := time.NewTicker(checkEvery)
	defer check.Stop()
	asked, broken, ended := ctx.Done(), j.unwritten, j.ended
	finish := func() {
		ended = nil
		go func() { j.copying.Wait(); close(copied) }()
	}
	var giveUp <-chan time.Time
	var extended, warned bool
	var ours error // the outcome if a signal ends the command
	var lost error // the outcome if the output was not written
	for {
		select {
		case err := <-lasting:
			return err
		case err := <-result:
			return cmp.Or(err, errors.New("the session ended before the command did"))
		case <-notice.C:
			if what := j.waitsFor(running); what != "" {
				j.noticef("%s", what)
			}
			notice.Reset(nextNotice)
		case <-check.C:
			if err := j.denial(ctx); err != nil {
				return leave(err)
			}
			warned = warned || j.warnIfInfeasible(running)
			if j.abandon() {
				finish()
			}
		case <-asked: // the first signal kills the command; main lets a second one end the program
			if i, _ := errors.AsType[*cmdutil.Interruption](context.Cause(ctx)); i != nil && i.Signal == syscall.SIGHUP {
				if j.terminal.happened() {
					j.noticef("the terminal has closed; %s goes on while this machine is up. meros submit needs neither", j.task.Task.ID)
					var release context.CancelFunc
					ctx, release = withDeadlineOf(i.Resume(), ctx)
					context.AfterFunc(running, release)
					asked = ctx.Done()
					continue
				}
				j.noticef("SIGHUP ends the command; use meros submit for work that outlives its caller")
			}
			asked, ours, giveUp = nil, cmdutil.Interrupted(ctx), time.After(killTimeout)
			j.mu.Lock()
			launched, joined := j.launched, j.joined
			unreachable := !slices.ContainsFunc(j.members, func(m runMember) bool { return !m.lost })
			j.mu.Unlock()
			switch {
			case !launched && joined == "": // no master knows of this run
				return ours
			case !launched:
				return leave(ours)
			case unreachable:
				giveUp = time.After(0)
			case ended != nil:
				j.noticef("killing the command; interrupt again to exit without waiting")
			}
			j.kill()
		case lost = <-broken:
			broken, giveUp = nil, time.After(killTimeout)
			j.kill()
		case <-giveUp:
			j.mu.Lock()
			progress := j.killing || ended == nil
			j.mu.Unlock()
			if progress && !extended {
				extended, giveUp = true, time.After(killTimeout)
				continue
			}
			if ended != nil {
				j.noticef("the slave has not confirmed the end of the command; it is killed when the slave is back")
			}
			return leave(cmp.Or(lost, ours))
		case <-ended:
			finish()
		case <-copied:
			select {
			case lost = <-broken:
			default:
			}
			outcome := j.outcome()
			if outcome != nil {
				outcome = cmp.Or(ours, outcome)
			} else if j.outputIncomplete() {
				outcome = errIncomplete
			}
			return leave(cmp.Or(lost, outcome))
		}
	}
}

// withDeadlineOf carries --timeout over to a new context.
func withDeadlineOf(ctx, old context.Context) (context.Context, context.CancelFunc) {
	if deadline, limited := old.Deadline(); limited {
		return context.WithDeadline(ctx, deadline)
	}
	return context.WithCancel(ctx)
}

// denial asks once, when the job turns out to wait, whether the policy would refuse its launch.
func (j *runJob) denial(ctx context.Context) error {
	j.mu.Lock()
	joined, launched, first := j.joined, j.launched, j.members[0].id
	j.mu.Unlock()
	if j.askedPolicy || launched || joined == "" {
		return nil
	}
	if w, _ := j.Explain(first); w.Demand == nil {
		return nil
	}
	j.askedPolicy = true
	ctx, cancel := silence.Limit(ctx, 5*time.Second)
	defer cancel()
	question := map[string]any{"framework_id": joined, "task": j.task.Task.Redacted()}
	var answer struct{ Denial string }
	_ = j.masters.Do(ctx, http.MethodPost, "/access/admission", question, &answer) // without an answer, the launch decides
	if answer.Denial == "" {
		return nil
	}
	return fmt.Errorf("%s: %s (%s)", offer.Error, answer.Denial, offer.ReasonForbidden)
}

// warnIfInfeasible reports a job that no waiting helps. A cluster without slaves is only starting.
func (j *runJob) warnIfInfeasible(ctx context.Context) bool {
	j.mu.Lock()
	launched, offered, first := j.launched, j.lastOffer != "", j.members[0].id
	j.mu.Unlock()
	if launched || !j.askedPolicy {
		return false
	}
	w, _ := j.Explain(first)
	if w.Demand == nil || w.Demand.State != offer.DemandInfeasible {
		return false
	}
	if !j.seenSlaves { // the verdict may be older than the first slave, so look again next time
		j.seenSlaves = offered || j.hasSlaves(ctx)
		return false
	}
	_, cause, _ := strings.Cut(w.Demand.Message, ": ") // what precedes it only repeats the state
	j.noticef("warning: this can never start unless slaves or quotas change: %s", cmdutil.OneLine(errors.New(cmp.Or(cause, w.Demand.Message))))
	return true
}

// waitsFor says why the job has not started. It is empty once it is launched and a master is there.
func (j *runJob) waitsFor(ctx context.Context) string {
	j.mu.Lock()
	joined, launched, lastOffer, first := j.joined, j.launched, j.lastOffer, j.members[0].id
	j.mu.Unlock()
	if joined == "" {
		if err, _ := j.trouble(ctx); err != nil {
			return "waiting for a master: " + cmdutil.OneLine(err)
		}
		if leader := j.leader(ctx); leader != "" {
			return "connecting to the leader, which advertises " + leader + "; if this lasts, that may be out of reach from here: " +
				"check that --master names every master, or start the masters with --advertise"
		}
		return "waiting for the masters to elect their leader"
	}
	if launched {
		return ""
	}
	text := fmt.Sprint("waiting for an offer with ", j.task.Task.Resources)
	if j.flags.isGang() {
		text = fmt.Sprintf("waiting for offers with %d times %s", j.flags.count, j.task.Task.Resources)
	}
	if len(j.flags.constrain) > 0 {
		text += " on " + strings.Join(j.flags.constrain, ", ")
	}
	w, _ := j.Explain(first)
	if lastOffer != "" && (w.Demand == nil || w.Demand.State == offer.DemandInfeasible) {
		text += "; the last one had " + lastOffer
	}
	switch {
	case w.Demand != nil:
		text += "; it " + cmdutil.OneLine(errors.New(wording.Predicate(w.Demand.Message)))
	case lastOffer == "":
		text += fmt.Sprintf("; none has come yet, and meros explain %s says why", joined)
	}
	return text
}

// maxLine is the most that a lineWriter keeps back.
const maxLine = 64 << 10

// A lineWriter passes on whole lines, so that the copies of a command do not break each other's.
type lineWriter struct {
	mu   *sync.Mutex // shared by the writers of all copies
	out  io.Writer
	rest []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = append(w.rest, p...)
	n := bytes.LastIndexByte(w.rest, '\n') + 1
	if len(w.rest)-n > maxLine {
		n = len(w.rest)
	}
	return len(p), w.pass(n)
}

func (w *lineWriter) pass(n int) error {
	if n == 0 {
		return nil
	}
	_, err := w.out.Write(w.rest[:n])
	w.rest = slices.Clone(w.rest[n:])
	return err
}

// memberOutput copies the output of one of several copies.
type memberOutput struct {
	*follower
	lines [2]*lineWriter
}

// finish also writes a last line that has no end.
func (o *memberOutput) finish() {
	o.follower.finish()
	o.flush()
}

func (o *memberOutput) flush() {
	for _, w := range o.lines {
		w.mu.Lock()
		err := w.pass(len(w.rest))
		w.mu.Unlock()
		if err != nil {
			o.fail(notWritten(err))
		}
	}
}
