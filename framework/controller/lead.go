package controller

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

const (
	// The delay before Kind.Lead is called again doubles from firstLeadDelay to maxLeadDelay. A call
	// that lasts for maxLeadDelay resets it, and ends the problem of an earlier one.
	firstLeadDelay = time.Second
	maxLeadDelay   = time.Minute
	// leadGrace is how long Kind.Lead may take to return once its context has ended.
	leadGrace = 5 * time.Second
)

// A leadRunner runs Kind.Lead during the terms of one instance, one call at a time.
type leadRunner struct {
	lead     func(context.Context) error
	kind     string
	log      *slog.Logger
	watchdog *watchdog
	turn     chan struct{} // has a token while a term uses lead
	terms    goexit.Group
}

// start calls lead until ctx, which is a term's, ends. Report replaces the runner's problems.
func (r *leadRunner) start(ctx context.Context, report func([]offer.Problem)) {
	r.terms.Go(func() {
		if !r.awaitTurn(ctx, report) {
			return
		}
		defer func() { <-r.turn }()
		backoff := retry.Backoff{First: firstLeadDelay, Max: maxLeadDelay}
		for ctx.Err() == nil {
			stable := time.AfterFunc(maxLeadDelay, func() { report(nil) })
			err := r.call(ctx)
			if !stable.Stop() {
				backoff.Reset()
			}
			if err != nil && ctx.Err() == nil {
				r.log.Warn("the kind's Lead function failed; restarting it", "kind", r.kind, "delay", backoff.Peek(), "err", err)
				report(r.problem("failed: " + err.Error()))
			} else {
				report(nil)
			}
			backoff.Wait(ctx)
		}
	})
}

func (r *leadRunner) awaitTurn(ctx context.Context, report func([]offer.Problem)) bool {
	for overdue := time.After(leadGrace); ; {
		select {
		case r.turn <- struct{}{}:
			report(nil)
			return true
		case <-overdue:
			report(r.problem("has not returned, although its context ended with an earlier term"))
		case <-ctx.Done():
			return false
		}
	}
}

func (r *leadRunner) call(ctx context.Context) (err error) {
	if r.watchdog.status().Blocked {
		return nil
	}
	defer catchPanic(&err)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return r.lead(ctx)
}

func (r *leadRunner) problem(what string) []offer.Problem {
	line, _, _ := strings.Cut(what, "\n")
	return []offer.Problem{{Severity: offer.SeverityWarning, Kind: "framework", Subject: r.kind, Code: "controller-lead-failing",
		Message: "has a Lead function that " + line, Advice: "Its objects' values may be stale. Read the leading instance's log."}}
}

// stop follows the last term. It leaves a function behind that ignores its context.
func (r *leadRunner) stop() {
	select {
	case r.turn <- struct{}{}:
		r.terms.Wait()
	case <-time.After(leadGrace):
		r.log.Error("the kind's Lead function ignores the end of its context; stopping without it", "kind", r.kind)
	}
}
