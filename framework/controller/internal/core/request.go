package core

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	maxRequests    = 64 // that wait for one object
	recentRequests = 8  // see Record.Requests
)

// A Verb says what a Request asks for.
type Verb string

// The verbs.
const (
	Apply   Verb = "apply"
	Delete  Verb = "delete"
	Get     Verb = "get"
	Changes Verb = "changes" // of the object Name, or of all objects, since Cursor
)

// A Caller is a principal. The zero value is the program itself, which is not checked.
type Caller struct {
	Name   string   `json:",omitempty"`
	Groups []string `json:",omitempty"`
	User   string   `json:",omitempty"`
	// Remote is set for every caller of the REST API, even an anonymous one.
	Remote bool `json:",omitempty"`
}

func (c Caller) equal(d Caller) bool {
	return c.Name == d.Name && c.User == d.User && c.Remote == d.Remote && slices.Equal(c.Groups, d.Groups)
}

// A Request travels between instances as JSON, as does its Reply.
type Request struct {
	Verb Verb
	Name string
	// ID, if not empty, is the same when a request is repeated.
	ID string
	// Time is set by the leading instance.
	Time time.Time `json:"-"`

	Spec json.RawMessage `json:",omitempty"`
	// Version, if not nil, is the Kind.Version of the program that has encoded Spec.
	Version    *int
	Generation *int64
	DryRun     bool
	Caller     Caller
	Share      *Share

	Wipe, Force bool

	Cursor Cursor
	// Wait delays an answer without changes for up to PollTime.
	Wait bool
}

// A Reply has Err, or the fields of its request's verb.
type Reply struct {
	Err *offer.Refusal
	kindapi.Applied

	Events []kindapi.Event
	Cursor Cursor
	// Reset means that the request's cursor was not valid, so that Events begin with all objects.
	// More means that further events are ready.
	Reset, More bool
}

func (c *Core) refusal(reason offer.Reason, name, format string, args ...any) *offer.Refusal {
	return offer.Refuse(reason, fmt.Sprintf("%s %.80q: ", c.cfg.Kind, name)+fmt.Sprintf(format, args...))
}

func (c *Core) handleRequest(ask Asked) {
	q := &ask.Request
	o, _ := c.objects.Get(q.Name)
	var reply Reply
	switch {
	case q.Verb != Apply && q.Verb != Delete && q.Verb != Get && q.Verb != Changes:
		reply.Err = c.refusal(offer.ReasonUnsupported, q.Name, "the leading instance does not know the request %.20q", q.Verb)
	case !ValidName(q.Name) && (q.Verb != Changes || q.Name != ""):
		reply.Err = c.refusal(offer.ReasonInvalidField, q.Name, "the name is not valid (allowed: %s)", AllowedNames)
	case q.Verb == Changes:
		c.poll(ask)
		return
	case q.Verb == Get && (o == nil || o.Generation == 0):
		reply.Err = c.refusal(offer.ReasonUnknownID, q.Name, "does not exist")
	case q.Verb == Get:
		reply.Object = c.describe(o, &o.Record)
		reply.Object.Tasks = c.describeTasks(o)
	case o != nil && len(o.requests) >= maxRequests:
		reply.Err = c.refusal(offer.ReasonLimitReached, q.Name, "too many changes are waiting (allowed: %d)", maxRequests)
	default:
		o = c.objectNamed(q.Name)
		o.requests = append(o.requests, ask)
		c.enqueue(o)
		return
	}
	c.effect(Answer{ask.Token, reply, true})
}

// objectNamed returns an object, and makes an empty one if there is none.
func (c *Core) objectNamed(name string) *object {
	o, _ := c.objects.Get(name)
	if o == nil {
		o = newObject(name)
		c.objects.Set(name, o)
	}
	return o
}

// change carries out an Apply or a Delete.
func (c *Core) change(o *object, ask Asked) {
	q, next := &ask.Request, o.Record
	reply := Reply{Applied: kindapi.Applied{Result: kindapi.Unchanged, Previous: o.Spec}}
	var changed bool
	switch {
	case q.ID != "" && slices.Contains(o.Requests, q.ID):
	case q.Verb == Apply:
		changed, reply.Err = c.planApply(o, q, &next)
	default:
		changed, reply.Err = c.planDelete(o, q, &next)
	}
	usage := o.usage().plus(next.usage(), 1).plus(o.Record.usage(), -1)
	if changed {
		reply.Result, reply.Err = kindapi.Changed, c.checkUsage(o, next.Owner.Name, usage, q.Share)
		if o.Generation == 0 {
			reply.Result = kindapi.Created
		}
	}
	if reply.Err != nil {
		c.effect(Answer{ask.Token, Reply{Err: reply.Err}, true})
		return
	}
	if !changed || q.DryRun {
		reply.Object = c.describe(o, &next)
		c.effect(Answer{ask.Token, reply, true})
		return
	}
	if q.ID != "" {
		next.Requests = append([]string{q.ID}, o.Requests[:min(len(o.Requests), recentRequests-1)]...)
	}
	c.discardPending(o)
	addsWork := usage.Bytes > o.charged.Bytes
	c.charge(o, next.Owner.Name, usage)
	c.commit(o, []keyvalue.Change{entry(objectPrefix+o.name, &next)}, addsWork, func(err *offer.Refusal) {
		if err != nil {
			c.effect(Answer{Token: ask.Token, Reply: Reply{Err: c.refusal(err.Reason, o.name, "%s", err.Message)}})
			return
		}
		o.Record = next
		c.resetBackoff(o)
		c.markChanged(o)
		reply.Object = c.describe(o, &next)
		c.effect(Answer{Token: ask.Token, Reply: reply})
	})
}

func (c *Core) planApply(o *object, q *Request, next *Record) (changed bool, _ *offer.Refusal) {
	switch {
	case o.frozen != "":
		return false, c.refusal(offer.ReasonInUse, o.name, "%s", o.frozen)
	case o.Deleting:
		return false, c.refusal(offer.ReasonInUse, o.name, "is being deleted; apply it again when it is gone")
	case q.Version != nil && *q.Version != c.cfg.Version:
		return false, c.refusal(offer.ReasonUnsupported, o.name, "the spec has version %d (allowed: %d, that of the leading instance)", *q.Version, c.cfg.Version)
	case q.Generation != nil && *q.Generation != o.Generation:
		return false, c.refusal(offer.ReasonConditionFailed, o.name, "has generation %d, not %d", o.Generation, *q.Generation)
	}
	old := &o.Record
	if o.Generation == 0 {
		old = nil
	}
	spec, status, err := c.cfg.Admit(old, q.Spec)
	if err != nil {
		return false, c.refusal(offer.ReasonInvalidField, o.name, "%s", clip(err.Error(), maxErrorBytes))
	}
	owner, editor := o.writersAfter(q.Caller)
	// Passes may be failing for want of the last writer's rights, which an equal spec must be able to end.
	handedOver := o.err != "" && !(owner.equal(o.Owner) && editor.equal(o.Editor))
	if bytes.Equal(spec, o.Spec) && bytes.Equal(status, o.Status) && o.Version == c.cfg.Version && !handedOver {
		return false, nil
	}
	next.Spec, next.Status, next.Version, next.Generation, next.Updated = spec, status, c.cfg.Version, o.Generation+1, q.Time
	next.Owner, next.Editor = owner, editor
	return true, nil
}

// writersAfter returns Owner and Editor once a caller has written the spec. The program changes
// neither: it may only have edited a field of what a tenant wrote.
func (r *Record) writersAfter(caller Caller) (owner, editor Caller) {
	switch {
	case !caller.Remote:
		return r.Owner, r.Editor
	case r.Owner.Name == "" || r.Owner.Name == caller.Name:
		return caller, Caller{}
	}
	return r.Owner, caller
}

func (c *Core) planDelete(o *object, q *Request, next *Record) (changed bool, _ *offer.Refusal) {
	switch volumes := o.volumes(); {
	case o.Generation == 0:
		return false, c.refusal(offer.ReasonUnknownID, o.name, "does not exist")
	case o.frozen != "" && !q.Force:
		return false, c.refusal(offer.ReasonInUse, o.name, "%s", o.frozen)
	case o.Deleting && (o.Forced || !q.Force):
		return false, nil
	case len(volumes) > 0 && !q.Wipe && !o.Deleting:
		return false, c.refusal(offer.ReasonInUse, o.name, "has persistent volumes, such as those of %q; delete it with wipe to destroy them", volumes[0])
	}
	next.Deleting, next.Forced, next.Finalized, next.Updated = true, q.Force, q.Force, q.Time
	return true, nil
}
