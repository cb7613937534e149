package framework

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// A Driver runs a scheduler without a connection, a clock or a goroutine; its caller delivers the
// events.
//
// It is an implementation detail of framework/frameworktest. It keeps compiling, but it is not
// supported for other uses.
type Driver struct {
	s   *Session
	h   *handlers
	ctx context.Context
}

// simulated is where the master of a driven session is, as its scheduler sees it.
const simulated = "simulated:5050"

// NewDriver returns a Driver. Config.Masters and Config.Detector are not needed. Handlers receive
// ctx.
func NewDriver(ctx context.Context, cfg Config, scheduler Scheduler) (*Driver, error) {
	cfg = plain.Clone(cfg)
	if cfg.Detector == nil && len(cfg.Masters) == 0 {
		cfg.Masters = []string{simulated}
	}
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if scheduler == nil {
		return nil, offer.Refuse(offer.ReasonInvalidField, "framework: scheduler is nil")
	}
	s := &Session{cfg: cfg, scheduler: scheduler, log: cfg.Logger, refusals: new(sync.Map), ready: make(chan struct{}), link: &link{leader: election.Peer{Address: simulated}}}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.id.Store(cfg.ID)
	s.bindCalls()
	s.calls = newHandlers(s)
	s.calls.driven = ctx
	return &Driver{s: s, h: s.calls, ctx: ctx}, nil
}

// Session returns the handlers' session. Its calls go to the function given to Bind.
func (d *Driver) Session() *Session { return d.s }

// Describe returns the framework's description.
func (d *Driver) Describe() offer.Framework {
	f := d.s.cfg.framework()
	f.ID = d.s.ID()
	return f
}

// FirstOffers returns the roles that begin suppressed, and whether offers wait for the tasks' statuses.
func (d *Driver) FirstOffers() (suppressed []string, awaitTasks bool) {
	return d.s.cfg.Suppressed, awaitsTasks(d.s.cfg, d.s.scheduler)
}

// Bind sets the receiver of the session's calls.
func (d *Driver) Bind(call func(message.Message)) { d.s.direct = call }

// BindClock gives the session its time: now, and a way to have something done later. An error of do ends the session.
func (d *Driver) BindClock(now func() time.Time, after func(d time.Duration, do func() error)) {
	d.s.clock = &clock{now: now, after: after}
	d.s.announceStart()
}

// Handle delivers a message to the scheduler. Ok acknowledges a status, and held means that the
// scheduler will call Session.Acknowledge later. An error ends the session.
func (d *Driver) Handle(m message.Message) (ok, held bool, err error) {
	d.s.told(m)
	return d.h.deliver(d.ctx, plain.Clone(m)) // a simulated master may still use m
}
