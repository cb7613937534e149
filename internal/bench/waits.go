package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/harness"
)

func waitsBenchmark() benchmark {
	return benchmark{
		name: "jobs/waits",
		what: "waits for signals that have come, children that have ended and signals that come later: bytes that the node writes for each, " +
			"against a tenth as many waits",
		goals: []goal{{key: "signals_growth", most: true, limit: 2.5}, {key: "children_growth", most: true, limit: 2.5}},
		flags: func(fs *flag.FlagSet) func(context.Context, *report) error {
			var b waitsBench
			fs.IntVar(&b.signals, "signals", 90, "signals of 500 bytes")
			fs.IntVar(&b.children, "children", 500, "children")
			fs.IntVar(&b.rounds, "rounds", 10, "calls of each size")
			fs.BoolVar(&b.plain, "func", false, "wait in a task.Func, which is suspended for every wait")
			return b.run
		},
	}
}

// A mailbox says how many waits of each kind a call has.
type mailbox struct {
	Signals, Children int
	Later             bool // each signal comes only once the call is suspended for it
}

var (
	mailWorkflow = task.Workflow("mail-workflow", emptyMailbox).With(task.Options{Warm: true})
	mailFunc     = task.Func("mail-func", emptyMailbox).With(task.Options{Warm: true})
)

// emptyMailbox waits for the signal "go" once its children have ended, and then has its other waits.
func emptyMailbox(ctx context.Context, m mailbox) (none struct{}, err error) {
	children := make([]*task.Child[struct{}], m.Children)
	for i := range children {
		children[i] = carryMany.Start(ctx, strconv.Itoa(i), cargo{})
	}
	if _, err := task.WaitAll(children...); err != nil {
		return none, err
	}
	if _, err := task.WaitSignal[any](ctx, "go", "go", 0); err != nil {
		return none, err
	}

	for i := range m.Signals {
		if _, err := task.WaitSignal[string](ctx, fmt.Sprint("mail-", i), "mail", 0); err != nil {
			return none, err
		}
	}
	for i := range m.Children {
		first, err := task.WaitAny(ctx, fmt.Sprint("any-", i), children...)
		if err != nil {
			return none, err
		}
		children = slices.Delete(children, first, first+1)
	}
	return none, nil
}

type waitsBench struct {
	signals, children, rounds int
	plain                     bool
}

// A waitsCost is that of a call, from its signal "go" to its result.
type waitsCost struct {
	bytesPerWait float64
	attempts     float64
	took         time.Duration
}

func (b *waitsBench) run(ctx context.Context, r *report) error {
	err := errors.Join(within("signals", b.signals, 10, job.MaxSignals-1), within("children", b.children, 10, task.MaxWaitAny),
		atLeast("rounds", b.rounds, 1))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Minute, errors.New("no result in 10 minutes"))
	defer cancel()

	return onFreshNode(ctx, r, func(n *queueNode, r *report) error {
		for _, part := range []struct {
			name string
			all  mailbox
		}{{"signals", mailbox{Signals: b.signals}}, {"children", mailbox{Children: b.children}}, {"later", mailbox{Signals: b.signals, Later: true}}} {
			tenth := mailbox{Signals: part.all.Signals / 10, Children: part.all.Children / 10, Later: part.all.Later}
			few, errFew := b.average(n, "few-"+part.name, tenth)
			many, errMany := b.average(n, "many-"+part.name, part.all)
			if err := errors.Join(errFew, errMany); err != nil {
				return err
			}
			r.set(part.name+"_attempts", many.attempts)
			r.set(part.name+"_ms", milliseconds(many.took))
			r.set(part.name+"_kb", many.bytesPerWait/1000)
			r.set(part.name+"_growth", many.bytesPerWait/few.bytesPerWait)
		}
		return nil
	})
}

// average spreads the rare large writes of the node's logs over several calls.
func (b *waitsBench) average(n *queueNode, prefix string, m mailbox) (mean waitsCost, err error) {
	for round := range b.rounds {
		cost, err := b.measure(n, fmt.Sprint(prefix, "-", round), m)
		if err != nil {
			return mean, err
		}
		mean.bytesPerWait += cost.bytesPerWait / float64(b.rounds)
		mean.attempts += cost.attempts / float64(b.rounds)
		mean.took += cost.took / time.Duration(b.rounds)
	}
	return mean, nil
}

func (b *waitsBench) measure(n *queueNode, id string, m mailbox) (waitsCost, error) {
	f := mailWorkflow
	if b.plain {
		f = mailFunc
	}
	if err := f.Submit(n.ctx, n.jobs, id, m); err != nil {
		return waitsCost{}, err
	}
	before, err := awaitSuspension(n, id)
	if err == nil && !m.Later {
		err = sendMail(n, id, m)
	}
	if err != nil {
		return waitsCost{}, err
	}

	writtenBefore, errBefore := bytesWritten()
	began := time.Now()
	err = n.jobs.SendSignal(n.ctx, id, job.Signal{Name: "go"})
	if err == nil && m.Later {
		err = sendMail(n, id, m)
	}
	if err != nil {
		return waitsCost{}, err
	}
	_, errCall := f.Wait(n.ctx, n.jobs, id)
	took := time.Since(began)
	written, errAfter := bytesWritten()
	after, err := n.jobs.Inspect(n.ctx, id)

	cost := waitsCost{took: took, attempts: float64(after.Attempts - before.Attempts)}
	cost.bytesPerWait = (written - writtenBefore) / float64(m.Signals+m.Children)
	return cost, errors.Join(errBefore, errCall, errAfter, err)
}

// awaitSuspension returns a call once it waits for a signal.
func awaitSuspension(n *queueNode, id string) (call job.Job, err error) {
	waits := func() bool {
		call, err = n.jobs.Inspect(n.ctx, id)
		return err == nil && call.Reason == job.ReasonWait
	}
	err = harness.Poll{Timeout: time.Minute, Pause: 2 * time.Millisecond}.Until(n.ctx, "the call waits", waits)
	return call, err
}

func sendMail(n *queueNode, id string, m mailbox) error {
	payload := []byte(strconv.Quote(strings.Repeat("x", 498)))
	for i := range m.Signals {
		if m.Later {
			if _, err := awaitSuspension(n, id); err != nil {
				return err
			}
		}
		if err := n.jobs.SendSignal(n.ctx, id, job.Signal{Name: "mail", ID: strconv.Itoa(i), Payload: payload}); err != nil {
			return err
		}
	}
	return nil
}

// bytesWritten returns what this process has written to files and sockets. Only Linux counts that.
func bytesWritten() (written float64, err error) {
	counts, err := os.ReadFile("/proc/self/io")
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscanf(string(counts), "rchar: %g\nwchar: %g", new(float64), &written)
	return written, err
}
