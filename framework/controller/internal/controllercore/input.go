package controllercore

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
)

// The limits of one object's values and events.
const (
	maxValuesBytes  = 64 << 10
	maxPayloadBytes = 4 << 10
	maxPending      = 64
	maxEventIDBytes = 128
	maxSeen         = 256
	seenBytes       = 48 // of a seenEvent as JSON
	maxSenders      = 16
	maxSamples      = 16 // of a Screening; each leaves a line in the audit log
)

type valueRecord struct {
	kindapi.Value
	Remote bool `json:"remote,omitempty"` // see Caller
}

func (v valueRecord) equal(w valueRecord) bool {
	sameSender := v.Sender == w.Sender && v.Remote == w.Remote
	return sameSender && v.Name == w.Name && v.Time.Equal(w.Time) && bytes.Equal(v.Value.Value, w.Value.Value)
}

func valueBytes(values []valueRecord) (n int) {
	for _, v := range values {
		n += len(v.Value.Value)
	}
	return n
}

// An inbox has an object's events, the oldest first.
type inbox struct {
	Pending []eventRecord `json:",omitempty"`
	Seen    []seenEvent   `json:",omitempty"`
}

type eventRecord struct {
	kindapi.PendingEvent
	Remote bool `json:"remote,omitempty"`
}

// A seenEvent has the digests by which an event is recognized when it is sent again.
type seenEvent struct{ ID, Payload string }

func newSeenEvent(name, id string, payload []byte) seenEvent {
	return seenEvent{ID: digest([]byte(name + " " + id)), Payload: digest(payload)}
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf("%x", sum[:7])
}

// without returns the inbox after a pass has taken the events at some indexes.
func (b inbox) without(taken []int) inbox {
	rest := inbox{Seen: b.Seen}
	for i, e := range b.Pending {
		if !slices.Contains(taken, i) {
			rest.Pending = append(rest.Pending, e)
		}
	}
	return rest
}

// retract returns the inbox as if some pending events had never been sent.
func (b inbox) retract(unwanted func(eventRecord) bool) inbox {
	rest := inbox{Seen: slices.Clone(b.Seen)}
	for _, e := range b.Pending {
		if !unwanted(e) {
			rest.Pending = append(rest.Pending, e)
		} else if i := slices.Index(rest.Seen, newSeenEvent(e.Name, e.ID, e.Payload)); i >= 0 {
			rest.Seen = slices.Delete(rest.Seen, i, i+1)
		}
	}
	return rest
}

func (a *attachments) listInputs() (values []kindapi.Value, events []kindapi.PendingEvent) {
	for _, v := range a.values {
		values = append(values, v.Value)
	}
	for _, e := range a.inbox.Pending {
		events = append(events, e.PendingEvent)
	}
	return values, events
}

// receiveInput carries out a SetValue or a SendEvent. A pass that waits for its authorization stays
// valid, because events are only appended.
func (c *Core) receiveInput(o *object, ask Asked) {
	q, next := &ask.Request, o.attachments
	var reply Reply
	reply.Result, reply.Err = c.planInput(o, q, &next)
	growth := next.bytes() - o.attachments.bytes()
	usage := o.charged.plus(Usage{Bytes: growth}, 1)
	if reply.Err == nil {
		reply.Err = c.checkUsage(o, o.Owner.Name, usage, q.Share)
	}
	changes := o.attachmentChanges(&next)
	if reply.Err != nil || len(changes) == 0 {
		c.effect(Answer{ask.Token, reply, true})
		return
	}
	c.charge(o, o.Owner.Name, usage)
	c.commit(o, changes, growth > 0, func(err *offer.Refusal) {
		if err != nil {
			c.effect(Answer{Token: ask.Token, Reply: Reply{Err: c.refusal(err.Reason, o.name, "%s", err.Message)}})
			return
		}
		o.attachments = next
		if reply.Result != kindapi.Unchanged {
			c.schedulePass(o)
		}
		if q.Verb == SendEvent {
			c.reviewLater(o)
		}
		c.effect(Answer{Token: ask.Token, Reply: reply})
	})
}

func (c *Core) planInput(o *object, q *Request, next *attachments) (result string, refusal *offer.Refusal) {
	switch {
	case o.Generation == 0:
		return "", c.refusal(offer.ReasonUnknownID, o.name, "does not exist")
	case o.Finalized:
		return "", c.refusal(offer.ReasonUnknownID, o.name, "is being removed, and has no further pass")
	case o.frozen != "":
		return "", c.refusal(offer.ReasonInUse, o.name, "%s", o.frozen)
	}
	payload, err := c.cfg.AdmitInput(q.Verb, q.Input, q.Payload)
	if err != nil {
		return "", c.notAdmitted(o, err)
	}
	if q.Verb == SetValue {
		result, refusal = c.planValue(o, q, payload, next)
	} else {
		result, refusal = c.planEvent(o, q, payload, &next.inbox)
	}
	if refusal != nil {
		return "", refusal
	}
	return result, c.addSender(o, q.Caller, &next.meta)
}

func (c *Core) planValue(o *object, q *Request, payload json.RawMessage, next *attachments) (string, *offer.Refusal) {
	v := valueRecord{kindapi.Value{Name: q.Input, Value: payload, Time: q.Time, Sender: q.Caller.Name}, q.Caller.Remote}
	i, found := slices.BinarySearchFunc(o.values, v, func(a, b valueRecord) int { return strings.Compare(a.Name, b.Name) })
	next.values = slices.Clone(o.values)
	if found {
		next.values[i] = v
	} else {
		next.values = slices.Insert(next.values, i, v)
	}
	switch size := valueBytes(next.values); {
	case size > maxValuesBytes:
		return "", c.refusal(offer.ReasonTooLarge, o.name, "value %s: its values would have %d bytes as JSON (allowed: at most %d together)",
			q.Input, size, maxValuesBytes)
	case !found:
		return kindapi.Created, nil
	case bytes.Equal(o.values[i].Value.Value, payload):
		return kindapi.Unchanged, nil
	}
	return kindapi.Changed, nil
}

func (c *Core) planEvent(o *object, q *Request, payload json.RawMessage, next *inbox) (string, *offer.Refusal) {
	id := cmp.Or(q.EventID, q.ID)
	seen := newSeenEvent(q.Input, id, payload)
	i := slices.IndexFunc(next.Seen, func(s seenEvent) bool { return s.ID == seen.ID })
	switch {
	case !isLine(id, maxEventIDBytes):
		return "", c.refusal(offer.ReasonInvalidField, o.name, "event %s: the ID %.80q is not valid (allowed: %d bytes of UTF-8 without control characters)",
			q.Input, id, maxEventIDBytes)
	case len(payload) > maxPayloadBytes:
		return "", c.refusal(offer.ReasonTooLarge, o.name, "event %s: has %d bytes as JSON (allowed: at most %d)", q.Input, len(payload), maxPayloadBytes)
	case i >= 0 && next.Seen[i] == seen:
		return kindapi.Unchanged, nil
	case i >= 0:
		return "", c.refusal(offer.ReasonConditionFailed, o.name, "event %s: the ID %q was sent with another payload (allowed: a new ID)", q.Input, id)
	case len(next.Pending) >= maxPending:
		return "", c.refusal(offer.ReasonLimitReached, o.name, "too many events wait for a pass to take them (allowed: %d)", maxPending)
	}
	e := kindapi.PendingEvent{Name: q.Input, ID: id, Payload: payload, Time: q.Time, Sender: q.Caller.Name}
	next.Pending = append(slices.Clip(next.Pending), eventRecord{e, q.Caller.Remote})
	recent := next.Seen[max(len(next.Seen)-maxSeen+1, 0):]
	next.Seen = append(slices.Clip(recent), seen)
	return kindapi.Created, nil
}

// A Screening has what a new sender's rights are checked against before its input is accepted.
type Screening struct {
	Owner Caller
	// Samples has a task or a group of each sort that the object has. They must not be changed.
	Samples []Start
}

// ScreeningFor returns nil unless the request would add a sender to an object.
func (c *Core) ScreeningFor(q *Request) *Screening {
	if q.Verb != SetValue && q.Verb != SendEvent {
		return nil
	}
	o, _ := c.objects.Get(q.Name)
	if o == nil || !o.isNewSender(q.Caller) {
		return nil
	}
	type sort struct {
		revision string
		size     int
	}
	seen := map[sort]bool{}
	s := &Screening{Owner: o.Owner}
	for _, t := range o.tasks.Values() {
		if this := (sort{t.Revision, t.size}); !t.Stopping && !seen[this] && len(seen) < maxSamples {
			seen[this] = true
			s.Samples = append(s.Samples, Start{Key: t.key, Template: *t.template})
		}
	}
	return s
}

func (o *object) isNewSender(caller Caller) bool {
	return caller.Remote && !caller.equal(o.Owner) && !slices.ContainsFunc(o.meta.Senders, caller.equal)
}

// addSender has a caller's rights bound the object's tasks, as those of its editor do: a pass may
// make a command of a payload, at once or by way of the status.
func (c *Core) addSender(o *object, caller Caller, next *Metadata) *offer.Refusal {
	if !o.isNewSender(caller) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(next.Senders), func(s Caller) bool { return s.Name == caller.Name })
	if len(others) >= maxSenders {
		return c.refusal(offer.ReasonLimitReached, o.name, "has values or events of too many principals (allowed: %d until its owner applies it again)", maxSenders)
	}
	next.Senders = append(others, caller)
	return nil
}

// forgetSenders follows an Apply by the owner, who thereby accepts the status. A sender stays while
// the object has its inputs. If its rights are why passes fail, those inputs are dropped, or it would
// hold the object up for good.
func (o *object) forgetSenders(next *attachments) {
	next.meta.Senders = nil
	for _, s := range o.meta.Senders {
		set := func(v valueRecord) bool { return v.Remote && v.Sender == s.Name }
		sent := func(e eventRecord) bool { return e.Remote && e.Sender == s.Name }
		if o.denied != nil && o.denied.Name == s.Name {
			next.values = slices.DeleteFunc(slices.Clone(next.values), set)
			next.inbox = next.inbox.retract(sent)
		} else if slices.ContainsFunc(next.values, set) || slices.ContainsFunc(next.inbox.Pending, sent) {
			next.meta.Senders = append(next.meta.Senders, s)
		}
	}
}
