package framework

import (
	"context"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/sessioncalls"
	"github.com/meros-project/meros/offer"
)

// driver implements sessioncalls.Driver.
type driver struct{ s *Session }

// Drive hands a new session to a simulation, which takes the place of its core, loop and link.
func (c privateCalls) Drive(ctx context.Context, master election.Peer) sessioncalls.Driver {
	c.s.core, c.s.loop, c.s.start = nil, nil, nil
	c.s.link = &link{leader: master}
	c.s.calls.driven = ctx
	return driver(c)
}

func (d driver) Describe() offer.Framework {
	f := d.s.cfg.framework()
	f.ID = d.s.ID()
	return f
}

func (d driver) FirstOffers() (suppressed []string, awaitTasks bool) {
	return d.s.cfg.Suppressed, awaitsTasks(d.s.cfg, d.s.scheduler)
}

func (d driver) Bind(call func(message.Message)) { d.s.direct = call }

func (d driver) BindClock(now func() time.Time, after func(d time.Duration, do func() error)) {
	d.s.clock = &clock{now: now, after: after}
	d.s.announceStart()
}

func (d driver) Handle(m message.Message) (ok, held bool, err error) {
	d.s.told(m)
	return d.s.calls.deliver(d.s.calls.driven, plain.Clone(m)) // a simulated master may still use m
}
