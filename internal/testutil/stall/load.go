package stall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// callInterval is the pace of a steady load, and so the shortest gap that can be measured.
const callInterval = 20 * time.Millisecond

// A load makes calls through some nodes, and records their outcomes.
type load struct {
	callers []*node
	pacing  sync.WaitGroup
	running sync.WaitGroup
	stop    func() // ends a steady load; nil before it begins

	mu      sync.Mutex
	made    int
	answers []answer // in order of arrival
	err     error    // of the first call that got no outcome
}

type answer struct {
	Outcome
	id         string
	caller     int
	sent, came time.Time
}

// call makes one call in the background, through the next caller.
func (l *load) call(ctx context.Context, c Call) {
	l.mu.Lock()
	l.made++
	a := answer{id: fmt.Sprint("call-", l.made), caller: l.made % len(l.callers), sent: time.Now()}
	l.mu.Unlock()
	l.running.Go(func() {
		var err error
		c.ID = a.id
		a.Outcome, err = ask[Outcome](ctx, l.callers[a.caller], "Call", c)
		l.mu.Lock()
		defer l.mu.Unlock()
		a.came = time.Now()
		switch {
		case err == nil:
			l.answers = append(l.answers, a)
		case l.err == nil:
			l.err = fmt.Errorf("%s: %w", a.id, err)
		}
	})
}

// steady makes warm calls at a fixed pace until wait. It does not wait for results, so that calls
// which are stuck on one slave hide nothing about the others.
func (l *load) steady(ctx context.Context) {
	pacing, stop := context.WithCancel(ctx)
	l.stop = stop
	l.pacing.Go(func() {
		tick := time.NewTicker(callInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				l.call(ctx, Call{Warm: true})
			case <-pacing.Done():
				return
			}
		}
	})
}

// awaitFlow waits for a second's worth of results of calls that are made from now on.
func (l *load) awaitFlow(ctx context.Context) error {
	const want = int(time.Second / callInterval)
	since := time.Now()
	return await(ctx, "results flow", func(context.Context) error {
		l.mu.Lock()
		defer l.mu.Unlock()
		n := 0
		for _, a := range l.answers {
			if a.sent.After(since) {
				n++
			}
		}
		if n < want {
			return errors.Join(l.err, fmt.Errorf("%d of %d have come", n, want))
		}
		return nil
	})
}

// longestGap returns the longest time between two results, of which the second came after since.
func (l *load) longestGap(since time.Time) (gap time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := 1; i < len(l.answers); i++ {
		if came := l.answers[i].came; came.After(since) {
			gap = max(gap, came.Sub(l.answers[i-1].came))
		}
	}
	return gap
}

// wait ends the load, and returns once every call has its outcome or has given up.
func (l *load) wait() error {
	if l.stop != nil {
		l.stop()
	}
	l.pacing.Wait()
	l.running.Wait()
	return l.err
}

// verify waits for the load, and checks that another caller gets the same outcome for each call.
// It returns the calls that have failed.
func (l *load) verify(ctx context.Context) (failed []answer, _ error) {
	if err := l.wait(); err != nil {
		return nil, err
	}
	// The launcher keeps a limited number of records; only the row "busy" makes more than these.
	recent := l.answers[max(0, len(l.answers)-2000):]
	for batch := range slices.Chunk(recent, 100) {
		errs := make([]error, len(batch))
		var asking sync.WaitGroup
		for i, a := range batch {
			asking.Go(func() {
				stored, err := ask[Outcome](ctx, l.callers[(a.caller+1)%len(l.callers)], "Wait", a.id)
				if err == nil && stored != a.Outcome {
					err = fmt.Errorf("%s has two outcomes: %+v and %+v", a.id, a.Outcome, stored)
				}
				errs[i] = err
			})
		}
		asking.Wait()
		if err := errors.Join(errs...); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(l.answers), func(a answer) bool { return a.Failure == "" }), nil
}

// verifyAll is verify for a load of which no call may fail.
func (l *load) verifyAll(ctx context.Context) error {
	failed, err := l.verify(ctx)
	if len(failed) > 0 {
		return fmt.Errorf("%d of %d calls have failed, such as %s", len(failed), l.made, failed[0].Failure)
	}
	return err
}
