package controller

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	// announceEvery is how often a standby describes itself to the leader.
	announceEvery = 2 * time.Second
	// The pause between two yields of one process doubles from firstYieldPause to maxYieldPause. It
	// matters when the better standby fails each time that it leads.
	firstYieldPause = 5 * time.Second
	maxYieldPause   = 5 * time.Minute
	// markTime is how long a blocked leader gives the core to start the commit of its mark.
	markTime = 500 * time.Millisecond
	// handoverTime is how long a blocked leader expects a standby to answer changes in its place.
	handoverTime = 2 * announceEvery
)

// announce is the verb of a message that has only an announcement.
const announce controllercore.Verb = "announce"

// An announcement is what the leader needs to know of a standby.
type announcement struct {
	Shape shape
	State blockState
	// Address is that of its node, if known.
	Address string `json:",omitempty"`
}

// A handover decides when an instance yields the lead, across its sessions. Handlers only. It counts
// time in ticks, since the date may jump.
type handover struct {
	pause, pauseLeft time.Duration
	// blocked is a standby with a blocked callback, which is a problem for blockedLeft more.
	blocked     *announcement
	blockedLeft time.Duration
	// slowLeft is how much longer its own slow callbacks are a problem.
	slowLeft time.Duration
}

func (in *instance) announcement() *announcement {
	return &announcement{Shape: in.shape, State: in.watchdog.status(), Address: in.address}
}

// tick runs every announceEvery while a session lasts.
func (in *instance) tick(_ context.Context, s *framework.Session) error {
	s.After(announceEvery, in.tick)
	h := &in.handover
	h.pauseLeft = max(h.pauseLeft-announceEvery, 0)
	h.blockedLeft = max(h.blockedLeft-announceEvery, 0)
	h.slowLeft = max(h.slowLeft-announceEvery, 0)
	if in.watchdog.wasSlow() {
		h.slowLeft = message.ProblemEventTime
	}
	l := in.leading()
	if l == nil {
		text, _ := json.Marshal(forwarded{controllercore.Request{Verb: announce}, in.announcement()}) // strings and numbers
		_ = s.MessageInstance(framework.LeadingInstance, text)                                        // it is repeated
		return nil
	}
	var problems []offer.Problem
	switch own := in.watchdog.status(); {
	case own.Blocked:
		problems = append(problems, in.blockedProblem("reconciles nothing, because its leading instance", in.address, own.Last))
	case own.Last != nil:
		l.step(controllercore.Unblocked{Block: *own.Last, Local: true})
	}
	if h.blockedLeft > 0 && len(problems) == 0 {
		problems = append(problems, in.blockedProblem("has a standby that", h.blocked.Address, h.blocked.State.Last))
	}
	if h.slowLeft > 0 {
		problems = append(problems, offer.Problem{Severity: offer.SeverityWarning, Kind: "framework", Subject: in.core.Kind, Code: "controller-slow",
			Message: "has held up all objects and requests with a series of slow passes", Advice: "Move I/O into Kind.Lead or a task."})
	}
	_ = s.SetProblems("blocked", problems) // it fails only when the session has ended
	return nil
}

func (in *instance) blockedProblem(who, address string, b *controllercore.Block) offer.Problem {
	message := who + " is blocked"
	if address != "" {
		message += " on node " + address
	}
	return offer.Problem{Severity: offer.SeverityWarning, Kind: "framework", Subject: in.core.Kind, Code: "controller-blocked",
		Message: message + " in " + strings.ReplaceAll(b.Stack, "\n", ", "),
		Advice:  "Move I/O into Kind.Lead or a task, and deploy. A restart alone frees the instance, but not the object. Its log has the whole stack."}
}

// hear takes a standby's announcement, and yields if that instance should lead.
func (h *handover) hear(l *leadership, standby *announcement) {
	if last := standby.State.Last; last != nil {
		if standby.State.Blocked {
			h.blocked = standby
			h.blockedLeft = 3 * announceEvery
			return
		}
		l.step(controllercore.Unblocked{Block: *last})
	}
	switch own := l.in.watchdog.status(); {
	case l.yielding:
	case own.Blocked:
		if time.Since(own.since) >= markTime {
			l.yield("a callback of the kind is blocked")
		}
	case h.pauseLeft == 0 && standby.Shape.supersedes(l.in.shape):
		h.pause = min(max(2*h.pause, firstYieldPause), maxYieldPause)
		h.pauseLeft = h.pause
		l.yield("a standby has a higher version of the kind, or more fields")
	}
}

// yield ends the term after the commits that are in flight, since the store answers in order.
func (l *leadership) yield(why string) {
	l.yielding = true
	l.term.Confirm(func(error) { l.term.Yield(why) })
}

// leavesToSuccessor reports whether a request gets no answer for now, so that its caller repeats it.
func (l *leadership) leavesToSuccessor(q *controllercore.Request) bool {
	if l.yielding {
		return true
	}
	own := l.in.watchdog.status()
	needsCallback := q.Verb.Writes() && q.Verb != controllercore.Delete
	return needsCallback && own.Blocked && time.Since(own.since) < handoverTime
}
