package sim

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
)

// This file has T15, that a launch expires, and T16, that recovery takes a bounded time, with the
// faults that outlast the trouble: slaves that never return and slaves that fail every task.

const (
	// longPause is the default ping limit on a clock that is 5 % slow, and a margin.
	longPause = 17 * time.Second
	// releasedWithin is how long work may count as running on a dead slave: the ping limit, a ping
	// interval, and the 30 s between two reconciliations of a modelled program.
	releasedWithin = 50 * time.Second
	// restartWithin is the additional time of a slave that has announced a clean stop.
	restartWithin = 2 * time.Minute
	// avoidFor is how long a modelled program avoids a broken slave.
	avoidFor = time.Minute
)

// recovery is what T16 knows of one program. Its times are zero while nothing is amiss.
type recovery struct {
	stranded int64                   // since when it counts on a task of a dead slave
	idle     int64                   // since when it has work and room, and has placed nothing
	avoided  map[offer.SlaveID]int64 // until when; looked up
}

// massSilence is what T16 knows of the last time that most slaves were dead.
type massSilence struct {
	admitted int
	markedBy int64 // when the rate limit would have let all of them be marked
}

// checkExpiry is T15: a slave that was paused for longer than the ping limit starts no task until
// it registers again.
func (s *slave) checkExpiry(e slavecore.Effect) {
	switch e := e.(type) {
	case slavecore.Send:
		switch m := e.Message.(type) {
		case *message.Pong:
			s.announced = s.announced || m.Restarting
		case *message.SlaveRegister, *message.SlaveReregister:
			s.linked = s.w.ns
		}
	case slavecore.Start:
		if e.Task != nil && !e.Recovered && s.linked < s.woke {
			s.w.violate("T15", "%s starts %s after a long pause, and has not registered again", s.id, e.Task.ID)
		}
	}
}

// lastingFaults strikes when the other faults end: one machine loses its power for good, and
// another fails every task from now on. Only modelled programs with plain offers are made for that.
func (w *World) lastingFaults() {
	for _, s := range w.slaves {
		s.broken = false
	}
	other := func(f *framework) bool { p, is := f.user.(*program); return !is || p.demander != nil }
	if len(w.slaves) < 4 || len(w.frameworks) == 0 || slices.ContainsFunc(w.frameworks, other) {
		return
	}
	victim := func(f Fault) *slave { // never the first, which fits every constraint
		w.Faults++
		return w.slaves[1+w.dice(f).IntN(len(w.slaves)-1)]
	}
	if w.swarm.on&FaultVanish != 0 {
		s := victim(FaultVanish)
		w.note(s.id, "loses its power for good")
		if s.conn != nil && w.dice(FaultVanish).chance(0.5) { // nothing closes its connection
			s.conn.sever(time.Hour)
			s.conn = nil
		}
		s.reboot()
		s.away, s.vanished = true, true
	}
	if w.swarm.on&FaultBroken != 0 {
		s := victim(FaultBroken)
		w.note(s.id, "fails every task from now on")
		s.broken = true
	}
}

// failedOn makes a program avoid a broken slave for a while.
func (p *program) failedOn(w *World, id offer.SlaveID) {
	if s := w.history.machines[id]; s != nil && s.broken {
		if p.recovery.avoided == nil {
			p.recovery.avoided = map[offer.SlaveID]int64{}
		}
		p.recovery.avoided[id] = w.ns + int64(avoidFor)
	}
}

// placed notes that a program launches a task.
func (p *program) placed(w *World, id offer.SlaveID) {
	if s := w.history.machines[id]; s != nil && !s.broken && !s.away {
		p.recovery.idle = 0
	}
}

// checkRecovery is T16: once there is a leader and most slaves are healthy, a program does not count
// on a dead slave for longer than releasedWithin, and its waiting work starts on a healthy slave with
// room within fedWithin.
func (h *history) checkRecovery() {
	w, r := h.w, h.w.log.leader
	var healthy, rateLimited bool
	if r != nil {
		healthy, rateLimited = h.fleetHealthy(r)
	}
	// since keeps when a condition began to hold, and returns for how long it has.
	since := func(began *int64, holds bool) time.Duration {
		switch {
		case !holds:
			*began = 0
			return 0
		case *began < max(w.healed, 1):
			*began = w.ns
		}
		return time.Duration(w.ns - *began)
	}
	for _, f := range w.frameworks {
		p, is := f.user.(*program)
		if !is {
			continue
		}
		if !healthy || f.away || f.ended || !f.alive || !f.core.Subscribed() {
			p.recovery.stranded, p.recovery.idle = 0, 0
			continue
		}
		j, limit := h.stranded(p)
		if d := since(&p.recovery.stranded, j != nil && !rateLimited); j != nil && d > limit {
			w.violate("T16", "%s has counted on task %s of the dead slave %s for %v", f.id, j.id, j.slave, d)
		}
		room, waits := offer.SlaveID(""), p.demander == nil && p.open() > 0 && time.Duration(w.ns-w.operator.changed) > fedWithin
		if waits {
			room, waits = h.room(r, p)
		}
		if d := since(&p.recovery.idle, waits); d > fedWithin {
			w.violate("T16", "%s has started none of its %d waiting tasks for %v, and %s has room", f.id, p.open(), d, room)
		}
	}
}

// fleetHealthy reports whether all living slaves are registered, and so few are dead that the rate
// limit for mass silence does not begin. One that has begun to mark slaves lasts until all are
// marked, although each makes the dead a smaller part of the fleet. Then rateLimited is true.
func (h *history) fleetHealthy(r *reign) (healthy, rateLimited bool) {
	for _, s := range h.w.slaves {
		if !s.away && (s.core == nil || !s.core.Registered()) {
			return false, false
		}
	}
	silent, admitted := 0, 0
	for s := range r.core.Look().Slaves() {
		if s.State != mastercore.SlaveUnreachable && s.State != mastercore.SlaveGone {
			admitted++
			if m := h.machines[s.ID]; m == nil || m.away || m.sid != s.ID {
				silent++
			}
		}
	}
	if admitted >= 5 && 2*silent > admitted {
		const steps = 20 // a twentieth of the fleet is marked at a time, and at least one slave
		h.silence = massSilence{admitted, h.w.ns + int64(min(silent, steps))*int64(mastercore.MesosPingInterval)}
	}
	return admitted < 5 || 2*silent < admitted, admitted < h.silence.admitted && h.w.ns < h.silence.markedBy
}

// stranded returns a job that the program counts on although its slave is dead, and for how long it
// may. Of several it returns one with the longest limit.
func (h *history) stranded(p *program) (found *job, limit time.Duration) {
	for _, j := range p.unended() {
		s := h.machines[j.slave]
		switch {
		case j.underWay() == 0 || s == nil || s.alive && s.sid == j.slave:
		case s.announced:
			return j, releasedWithin + restartWithin
		default:
			found, limit = j, releasedWithin
		}
	}
	return found, limit
}
