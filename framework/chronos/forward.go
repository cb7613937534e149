package chronos

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/meros-project/meros/framework"
)

// A standby forwards its changes one at a time, in messages that may be lost. It first asks for the
// leader's term, and then repeats the change to that term alone, which carries it out once. Until it
// has a term the change is certainly not made, so it can wait for any leader, including this instance.

const (
	maxForwarded = 10_000 // changes that wait on a standby
	resendAfter  = 250 * time.Millisecond
	// resendPerByte is added for a message's size, so that copies do not pile up on a slow link.
	resendPerByte = 10 * time.Microsecond
)

// A forwardMessage is a standby's request, or the leader's reply.
type forwardMessage struct {
	Sender string  // the standby's ID
	Number uint64  // of its change
	Term   string  `json:",omitempty"`
	Change *change `json:",omitempty"` // in a request that has a Term
	Done   bool    `json:",omitempty"`
	Err    *Error  `json:",omitempty"`
}

type waitingChange struct {
	change
	number uint64
	term   string // to which it was sent, if any
	done   func(error)
}

// forwarding is guarded by Chronos.mu.
type forwarding struct {
	id         string
	session    *framework.Session // nil outside Run
	waiting    []*waitingChange
	count      uint64
	stopResend func()

	term    string                     // names this instance's present core
	replies map[string]*forwardMessage // to each sender's latest change in this term
}

func (f *forwarding) beginTerm() {
	f.term = rand.Text()
	f.replies = map[string]*forwardMessage{}
}

func leaderChanged() *Error {
	return &Error{Status: http.StatusGatewayTimeout, Message: "the leader has not answered; the request may have been carried out"}
}

// standsBy needs the lock.
func (c *Chronos) standsBy() bool { return c.cfg.Framework.StandBy && !c.core.Loaded() }

// mustWait needs the lock. A new leader's changes stay behind those that it had as a standby.
func (c *Chronos) mustWait() bool { return !c.ended && (c.standsBy() || len(c.forward.waiting) > 0) }

func (c *Chronos) forwards() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mustWait()
}

// route takes a change of the program to the leader.
func (c *Chronos) route(ch change, done func(error)) {
	done = c.orLog(ch.Name, done)
	f := &c.forward
	c.mu.Lock()
	local := !c.mustWait()
	full := len(f.waiting) >= maxForwarded
	tooLarge := len(ch.Name)+len(ch.Arguments) > maxJob
	if !local && !full && !tooLarge {
		f.count++
		f.waiting = append(f.waiting, &waitingChange{change: ch, number: f.count, done: done})
		if len(f.waiting) == 1 {
			c.scheduleSend(0)
		}
	}
	c.mu.Unlock()

	switch {
	case local:
		c.apply(ch, done)
	case tooLarge:
		done(&Error{Status: http.StatusRequestEntityTooLarge, Message: fmt.Sprintf("the name and the arguments have more than %d bytes", maxJob)})
	case full:
		done(&Error{Status: http.StatusServiceUnavailable, Message: fmt.Sprintf("%d requests are already waiting for the leader", maxForwarded)})
	}
}

// scheduleSend needs the lock.
func (c *Chronos) scheduleSend(delay time.Duration) {
	f := &c.forward
	if f.stopResend != nil {
		f.stopResend()
	}
	if f.session != nil {
		f.stopResend = f.session.After(delay, c.sendFirst)
	}
}

func (c *Chronos) sendFirst(_ context.Context, s *framework.Session) error {
	c.mu.Lock()
	if len(c.forward.waiting) == 0 {
		c.mu.Unlock()
		return nil
	}
	first := c.forward.waiting[0]
	m := forwardMessage{Sender: c.forward.id, Number: first.number, Term: first.term}
	if first.term != "" {
		m.Change = &first.change
	}
	c.scheduleSend(resendAfter + time.Duration(len(first.Spec))*resendPerByte)
	c.mu.Unlock()

	m.send(s, framework.LeadingInstance)
	return nil
}

func (m forwardMessage) send(s *framework.Session, to framework.Instance) {
	text, _ := json.Marshal(m)      // it has only strings and integers
	_ = s.MessageInstance(to, text) // the standby asks again
}

// handleReply ends the first change, or gives it its term.
func (c *Chronos) handleReply(m forwardMessage) {
	f := &c.forward
	c.mu.Lock()
	forFirst := len(f.waiting) > 0 && m.Sender == f.id && m.Number == f.waiting[0].number
	if !forFirst || !c.standsBy() {
		c.mu.Unlock()
		return
	}
	first := f.waiting[0]
	if first.term == "" {
		first.term = m.Term
		c.scheduleSend(0)
	}
	if first.term != m.Term {
		m.Done, m.Err = true, leaderChanged()
	}
	if m.Done {
		f.waiting = f.waiting[1:]
		c.scheduleSend(0)
	}
	c.mu.Unlock()

	if m.Done && m.Err != nil {
		first.done(m.Err)
	} else if m.Done {
		first.done(nil)
	}
}

// handleForwarded serves a standby's message on the leader.
func (c *Chronos) handleForwarded(m forwardMessage, reply func(forwardMessage)) {
	f := &c.forward
	c.mu.Lock()
	leads := c.core.Loaded()
	answer := forwardMessage{Sender: m.Sender, Number: m.Number, Term: f.term}
	last := f.replies[m.Sender]
	isCopy := last != nil && last.Number >= m.Number
	if isCopy {
		answer = *last
	}
	isNew := leads && !isCopy && m.Term == f.term && m.Change != nil
	begins := isNew && c.adding[m.Change.Name] == 0 // otherwise a later copy does
	if begins {
		f.replies[m.Sender] = &answer
	}
	c.mu.Unlock()

	done := func(err error) {
		c.mu.Lock()
		answer.Done = true
		answer.Err, _ = errors.AsType[*Error](err)
		c.mu.Unlock()
		reply(answer)
	}
	switch {
	case begins && c.addsStoredJob(*m.Change):
		c.Confirm(done)
	case begins:
		c.apply(*m.Change, done)
	case leads:
		reply(answer)
	}
}

// applyWaiting empties the queue of an instance that has begun to lead, or has stopped.
func (c *Chronos) applyWaiting() {
	f := &c.forward
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(f.waiting) > 0 && (c.ended || !c.standsBy()) {
		c.applyFirst()
	}
}

// applyFirst releases the lock meanwhile. The change leaves the queue last, so that none overtakes it.
func (c *Chronos) applyFirst() {
	first := c.forward.waiting[0]
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.forward.waiting = c.forward.waiting[1:]
	}()

	if first.term != "" {
		first.done(leaderChanged())
	} else {
		c.apply(first.change, first.done)
	}
}

// An instance is the scheduler of Run: a Chronos that also hears the other instances.
type instance struct{ *Chronos }

func (in instance) Started(_ context.Context, s *framework.Session) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.forward.session = s
	in.scheduleSend(0)
}

func (in instance) InstanceMessage(_ context.Context, s *framework.Session, from framework.Instance, data []byte) {
	var m forwardMessage
	switch {
	case json.Unmarshal(data, &m) != nil:
		in.log.Warn("dropping a message of another instance that does not decode")
	case from == framework.LeadingInstance:
		in.handleReply(m)
	default:
		in.handleForwarded(m, func(reply forwardMessage) { reply.send(s, from) })
	}
}
