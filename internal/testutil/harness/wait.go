package harness

import (
	"context"
	"errors"
	"time"
)

// A Poll says how long to wait for a condition, and how often to check it.
type Poll struct {
	Timeout  time.Duration
	Pause    time.Duration // between two checks
	MaxPause time.Duration // if set, each pause is longer than the last, up to this
}

// Await calls condition until it returns nil. After the timeout it returns the last error.
func (p Poll) Await(ctx context.Context, condition func() error) error {
	deadline := time.Now().Add(p.Timeout)
	for pause := p.Pause; ; pause = min(pause*3/2, max(p.Pause, p.MaxPause)) {
		err := condition()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(pause):
		}
	}
}

// Until is Await for a condition that gives no reason.
func (p Poll) Until(ctx context.Context, what string, holds func() bool) error {
	return p.Await(ctx, func() error {
		if !holds() {
			return errors.New("timed out waiting until " + what)
		}
		return nil
	})
}

// Members is the output of `meros members --json`.
type Members []struct {
	Address       string
	Leader, Voter bool
}

// Leader returns the address of the leading master, or "".
func (members Members) Leader() string {
	for _, m := range members {
		if m.Leader {
			return m.Address
		}
	}
	return ""
}

// Voters counts the masters that vote.
func (members Members) Voters() (n int) {
	for _, m := range members {
		if m.Voter {
			n++
		}
	}
	return n
}
