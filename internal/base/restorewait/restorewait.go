// Package restorewait tells a framework that has not started that its node waits for an operator to restore
// a backup. Such a framework does not know its node yet, so all nodes of the process must agree.
package restorewait

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
)

const pollInterval = time.Second

var errWaits = errors.New("all replicas have lost their directories, and wait for the restore of a backup; " +
	"their logs have the command. Repeat the call with the same ID afterwards")

var nodes sync.Map // func() bool by running node

// Set registers a running node under any unique key, with a function that reports whether it waits.
func Set(node any, waits func() bool) { nodes.Store(node, waits) }

// Remove forgets a node that has stopped.
func Remove(node any) { nodes.Delete(node) }

func allWait() (all bool) {
	nodes.Range(func(_, waits any) bool {
		all = waits.(func() bool)()
		return all
	})
	return all
}

// Limit returns a context that ends, with a cause, if the nodes wait before the framework has started.
// A caller with a deadline has chosen how long to wait, and keeps its context.
func Limit(ctx context.Context, started func() bool) (context.Context, context.CancelFunc) {
	if _, has := ctx.Deadline(); has {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for retry.Sleep(ctx, pollInterval) && !started() {
			if allWait() {
				cancel(errWaits)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
