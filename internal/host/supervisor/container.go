//go:build unix

package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A killLevel is how far a kill has been asked for. It only rises.
type killLevel int

const (
	killNone     killLevel = iota
	killGraceful           // the stop signal
	killForced             // SIGKILL
)

// A container is the slave's side of one container. One goroutine carries it from its start
// (launch.go) to its end (monitor.go), and owns the fields above mu.
type container struct {
	r          *Runner
	id         string
	dir        string
	spec       *isolation.Spec    // nil if the launch record of a recovered container is unreadable
	orphan     bool               // the slave does not know it, so it sends no events
	recovered  bool               // an earlier run of the slave started it
	supervisor *supervisorProcess // nil for a recovered container
	keepsPlace bool               // the Runner was closed before it ended, so it still counts in the pool
	attachErr  error              // why the isolators could not take its first process
	wake       chan struct{}      // signals a change of kill or leaseUntil

	earlierSupervisor atomic.Pointer[proctree.ID] // of a recovered container

	mu            sync.Mutex
	kill          killLevel
	signals       []string              // commands that are not sent yet
	limitation    *isolation.Limitation // the first limit that it exceeded
	cancelPrepare context.CancelFunc    // nil before and after the preparation
	prepared      bool                  // the isolators know it
	pendingUpdate *allowance            // not yet passed to the isolators
	updating      bool                  // a goroutine is passing updates on
	applied       *allowance            // the one that it has taken; nil unless updating
	grown         chan struct{}         // has a token when pendingUpdate has exceeded applied
	leaseUntil    time.Duration         // by process.Clock; zero after a restart, until it is renewed
}

// An allowance is what a container may use.
type allowance struct {
	resources resource.Resources
	limits    []offer.Limit
}

// covers reports whether a allows at least as much as o.
func (a *allowance) covers(o *allowance) bool {
	for _, l := range o.limits {
		i := slices.IndexFunc(a.limits, func(own offer.Limit) bool { return own.Name == l.Name })
		if i < 0 || a.limits[i].Amount != offer.NoLimit && (l.Amount == offer.NoLimit || l.Amount > a.limits[i].Amount) {
			return false
		}
	}
	return a.resources.Contains(o.resources)
}

// requestKill raises the kill level, and cancels a preparation that is in progress.
func (c *container) requestKill(level killLevel) {
	c.mu.Lock()
	c.kill = max(c.kill, level)
	if c.cancelPrepare != nil {
		c.cancelPrepare()
	}
	c.mu.Unlock()
	c.notify()
}

func (c *container) notify() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *container) requestedKill() killLevel {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.kill
}

// killForLimit kills the container. The first limitation is reported with its end.
func (c *container) killForLimit(l isolation.Limitation) {
	c.mu.Lock()
	if c.limitation == nil {
		c.limitation = &l
	}
	c.mu.Unlock()
	c.requestKill(killForced)
}

func (c *container) watch(ctx context.Context) (isolation.Limitation, error) {
	l, err := c.r.cfg.Isolation.Watch(ctx, c.id)
	if errors.Is(err, goexit.ErrExited) && c.r.cfg.Exited != nil {
		c.r.cfg.Exited(err)
	}
	return l, err
}

func (c *container) watchLimits(ctx context.Context) {
	if l, err := c.watch(ctx); err == nil && !c.survives(&l) {
		c.killForLimit(l)
	}
}

// lastLimitation returns the limit that the container exceeded, or nil. The kernel may have killed
// the container for it while no slave was watching.
func (c *container) lastLimitation() *isolation.Limitation {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limitation == nil && c.r.cfg.Isolation.Watches() {
		ended, cancel := context.WithCancel(c.r.ctx)
		cancel()
		if l, err := c.watch(ended); err == nil {
			return &l
		}
	}
	return c.limitation
}

func (c *container) emit(ev isolation.Event) {
	if c.orphan || c.r.ctx.Err() != nil {
		return
	}
	ev.Container = c.id
	if c.spec != nil {
		ev.Sandbox = c.spec.Sandbox
	}
	c.r.events(ev)
}

// emitStartFailed reports a failed start. A limitation or a kill takes precedence as its reason.
func (c *container) emitStartFailed(reason offer.Reason, err error) {
	message := err.Error()
	var refusal *offer.Refusal
	if errors.As(err, &refusal) {
		reason, message = refusal.Reason, refusal.Message
	}
	c.mu.Lock()
	switch l := c.limitation; {
	case l != nil:
		reason, message = l.Reason, l.Message
	case c.kill != killNone:
		reason = offer.ReasonTaskKilledDuringLaunch
	}
	c.mu.Unlock()
	c.emit(isolation.Event{Kind: isolation.StartFailed, Reason: reason, Message: message, Err: err})
}

// markPrepared passes on an update that arrived before the isolators knew the container.
func (c *container) markPrepared() {
	c.mu.Lock()
	c.prepared = true
	c.mu.Unlock()
	c.update(nil)
}

// update passes a new allowance to the isolators, in order. Of several that wait, only the last is
// passed on. Nil adds none.
func (c *container) update(to *allowance) {
	c.mu.Lock()
	if to != nil {
		c.pendingUpdate = to
		if c.applied != nil && len(c.grown) == 0 && !c.applied.covers(to) {
			c.grown <- struct{}{}
		}
	}
	begin := c.prepared && c.pendingUpdate != nil && !c.updating
	c.updating = c.updating || begin
	c.mu.Unlock()
	if begin {
		c.r.spawn(c.applyUpdates)
	}
}

// shrinkDelay is how long after an update a smaller allowance has to wait. That of a warm worker
// changes with every call, and an update writes several files. A larger one never waits.
const shrinkDelay = 100 * time.Millisecond

func (c *container) applyUpdates() {
	for {
		grown := make(chan struct{}, 1)
		c.mu.Lock()
		to := c.pendingUpdate
		c.pendingUpdate, c.updating, c.applied, c.grown = nil, to != nil, to, grown
		c.mu.Unlock()
		if to == nil {
			return
		}
		if err := c.r.cfg.Isolation.Update(c.r.ctx, c.id, to.resources, to.limits); err != nil && c.r.ctx.Err() == nil {
			c.r.cfg.Logger.Warn("failed to update a container's limits", "container", c.id, "err", err)
		}
		select {
		case <-grown:
		case <-time.After(shrinkDelay):
		case <-c.r.ctx.Done():
		}
	}
}

// killUntilEmpty has the isolators kill the container's processes, and retries until none is left.
// The container's end must not be reported earlier, because its resources then go to other tasks.
// It returns false if ctx ended first.
func (c *container) killUntilEmpty(ctx context.Context) bool {
	backoff := retry.Backoff{First: time.Second, Max: time.Minute}
	for {
		err := c.r.cfg.Isolation.Kill(ctx, c.id)
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		c.r.cfg.Logger.Error("failed to kill a container's remaining processes; will retry", "container", c.id, "after", backoff.Peek(), "err", err)
		if !backoff.Wait(ctx) {
			return false
		}
	}
}

func (c *container) cleanup() {
	if err := c.r.cfg.Isolation.Cleanup(context.WithoutCancel(c.r.ctx), c.id); err != nil {
		c.r.cfg.Logger.Warn("failed to clean up a container", "container", c.id, "err", err)
	}
}
