package controllercore

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/base/phrase"
	"github.com/meros-project/meros/offer"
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
	Adopt   Verb = "adopt"   // the orphaned Volumes
	Hold    Verb = "hold"    // the Volumes

	SetValue  Verb = "value"
	SendEvent Verb = "event"
	// Acknowledge ends the problem of an object that has restarted on empty volumes.
	Acknowledge Verb = "acknowledge"
	// List returns a page of the Selection.
	List Verb = "list"
	// ApplyAwaitingData is Apply, except that an object which it creates starts no task on empty volumes.
	ApplyAwaitingData Verb = "apply awaiting data"
)

// Writes reports whether a verb is one that changes an object.
func (v Verb) Writes() bool {
	return slices.Contains([]Verb{Apply, ApplyAwaitingData, Delete, SetValue, SendEvent, Adopt, Hold, Acknowledge}, v)
}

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
	// Access is the Caller's service_access in the policy.
	Access offer.ServiceAccess `json:",omitzero"`

	// Labels, if not nil, replace the object's. UID, if not empty, is the one that it must have.
	Labels map[string]string
	UID    string `json:",omitempty"`
	// ForFinalize means that Spec is only for an object whose deletion is failing.
	ForFinalize bool `json:",omitempty"`

	Wipe, Force bool
	Volumes     string       `json:",omitempty"` // the ID of the task that they were made for
	Hold        kindapi.Hold `json:",omitzero"`

	// Input names a value or an event. EventID defaults to ID.
	Input, EventID string          `json:",omitempty"`
	Payload        json.RawMessage `json:",omitempty"`

	Selection Selection `json:",omitzero"`
	// Key limits the tasks of a Get to one key.
	Key string `json:",omitempty"`
	// TasksFrom limits a Get to a page of tasks. It is zero for the first page, then Reply.NextTasks.
	TasksFrom *int64 `json:",omitempty"`

	Cursor Cursor
	// Wait delays an answer without changes for up to PollTime.
	Wait bool
}

// UnknownVerb is in every release's refusal of a later one's verb. Its reason is not specific to it.
const UnknownVerb = "the leading instance does not know the request"

// A Reply has Err, or the fields of its request's verb.
type Reply struct {
	Err *offer.Refusal
	kindapi.Applied
	Stopped bool `json:",omitempty"` // no task has the held volumes

	Objects []kindapi.Object `json:",omitempty"`
	Log     *offer.LogRef    `json:",omitempty"` // of the Key's last attempt
	// NextTasks is the Request.TasksFrom of the next page, or nil after the last.
	NextTasks *int64 `json:",omitempty"`

	Events []kindapi.Event
	Cursor Cursor
	// Reset means that the request's cursor was not valid, so that Events begin with all objects.
	// More means that further events or objects are ready.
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
	case q.Verb == List:
		reply = c.list(&q.Selection)
	case !q.Verb.Writes() && q.Verb != Get && q.Verb != Changes:
		reply.Err = c.refusal(offer.ReasonUnsupported, q.Name, "%s %.20q", UnknownVerb, q.Verb)
	case !ValidName(q.Name) && (q.Verb != Changes || q.Name != ""):
		reply.Err = c.refusal(offer.ReasonInvalidField, q.Name, "the name is not valid (allowed: %s)", AllowedNames)
	case q.Verb == Changes:
		c.poll(ask)
		return
	case q.Verb == Get && (o == nil || o.Generation == 0):
		reply.Err = c.refusal(offer.ReasonUnknownID, q.Name, "does not exist")
	case q.Verb == Get && q.Key != "":
		reply = c.describeKey(o, q.Key)
	case q.Verb == Get && q.TasksFrom != nil:
		reply = c.describeTaskPage(o, *q.TasksFrom)
	case q.Verb == Get:
		reply.Object = c.describe(o, &o.Record)
		reply.Object.Tasks = c.describeTasks(o.tasksByAge())
		reply.Object.Values, reply.Object.Events = o.listInputs()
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

func (c *Core) serveWrite(o *object, ask Asked) {
	switch verb := ask.Request.Verb; {
	case o.hasOrphanedInputs():
		err := c.refusal(offer.ReasonRegistryUnavailable, o.name, "the store has yet to delete the inputs of an earlier object of this name")
		c.effect(Answer{ask.Token, Reply{Err: err}, true})
	case verb == SetValue || verb == SendEvent:
		c.receiveInput(o, ask)
	case verb == Hold && len(ask.Request.Hold.Filled) > 0 && !ask.Request.Hold.Release:
		c.serveFilled(o, ask)
	case verb == Hold:
		c.effect(Answer{ask.Token, c.serveHold(o, &ask.Request), true})
	case verb == Adopt:
		c.serveAdoption(o, ask)
	case verb == Acknowledge:
		c.serveAcknowledgement(o, ask)
	default:
		c.change(o, ask)
	}
}

// notAdmitted is the refusal for an error of Admit or AdmitInput.
func (c *Core) notAdmitted(o *object, err error) *offer.Refusal {
	reason := offer.ReasonInvalidField
	if _, stalled := errors.AsType[Stalled](err); stalled {
		reason = offer.ReasonRegistryUnavailable
	}

	text := strings.TrimSuffix(err.Error(), " ("+reason.String()+")") // err may be a refusal itself
	return c.refusal(reason, o.name, "%s", clip(text, maxErrorBytes))
}

// change carries out an Apply or a Delete.
func (c *Core) change(o *object, ask Asked) {
	q, next := &ask.Request, o.Record
	attached := o.attachments
	reply := Reply{Applied: kindapi.Applied{Result: kindapi.Unchanged, Previous: o.Spec, PreviousLabels: o.meta.Labels}}
	var changed bool
	switch {
	case q.ID != "" && slices.Contains(o.Requests, q.ID):
	case q.Verb == Delete:
		changed, reply.Err = c.planDelete(o, q, &next)
	default:
		changed, reply.Err = c.planApply(o, q, &next)
		if reply.Err == nil {
			reply.Err = c.planMetadata(o, q, &attached.meta)
		}
		if q.Caller.equal(next.Owner) {
			o.forgetSenders(&attached)
		}
	}
	changes := o.attachmentChanges(&attached)
	// Senders that are merely forgotten are no change that the caller has asked for.
	changed = changed || !maps.Equal(attached.meta.Labels, o.meta.Labels) || o.denied != nil && len(changes) > 0
	usage := o.usage().plus(next.usage(), 1).plus(o.Record.usage(), -1)
	usage.Bytes += attached.bytes() - o.attachments.bytes()
	if changed && reply.Err == nil {
		reply.Result, reply.Err = kindapi.Changed, c.checkUsage(o, next.Owner.Name, usage, q.Share)
		if o.Generation == 0 {
			reply.Result = kindapi.Created
		}
	}
	if reply.Err != nil {
		c.effect(Answer{ask.Token, Reply{Err: reply.Err}, true})
		return
	}
	if !changed && len(changes) == 0 || q.DryRun {
		reply.Object = c.describe(o, &next)
		reply.Object.Labels = attached.meta.Labels
		c.effect(Answer{ask.Token, reply, true})
		return
	}
	if q.ID != "" {
		next.Requests = append([]string{q.ID}, o.Requests[:min(len(o.Requests), recentRequests-1)]...)
	}
	c.discardPending(o)
	addsWork := usage.Bytes > o.charged.Bytes
	c.charge(o, next.Owner.Name, usage)
	c.commit(o, append(changes, entry(objectPrefix+o.name, &next)), addsWork, func(err *offer.Refusal) {
		if err != nil {
			c.effect(Answer{Token: ask.Token, Reply: Reply{Err: c.refusal(err.Reason, o.name, "%s", err.Message)}})
			return
		}
		o.Record = next
		o.attachments = attached
		c.resetBackoff(o)
		c.markChanged(o)
		reply.Object = c.describe(o, &next)
		c.effect(Answer{Token: ask.Token, Reply: reply})
	})
}

func (c *Core) planApply(o *object, q *Request, next *Record) (changed bool, _ *offer.Refusal) {
	if refusal := c.checkApply(o, q); refusal != nil {
		return false, refusal
	}
	old := new(o.Record) // a callback that blocks may read it at any later time
	if o.Generation == 0 {
		old = nil
	}
	spec, status, err := c.cfg.Admit(old, q.Spec, q.Generation != nil)
	if err != nil {
		return false, c.notAdmitted(o, err)
	}
	owner, editor := o.writersAfter(q.Caller)
	// Passes may be failing for want of the last writer's rights, which an equal spec must be able to end.
	handedOver := o.err != "" && !(owner.equal(o.Owner) && editor.equal(o.Editor))
	equal := bytes.Equal(spec, o.Spec) && bytes.Equal(status, o.Status) && o.Version == c.cfg.Version
	if equal && !handedOver {
		if q.Labels != nil && !maps.Equal(q.Labels, o.meta.Labels) { // passes read them, too
			next.Owner, next.Editor = owner, editor
		}
		return false, nil
	}
	if !bytes.Equal(spec, o.Spec) {
		next.Access = o.accessAfter(q, editor)
	}
	next.Spec, next.Status, next.Version, next.Generation, next.Updated = spec, status, c.cfg.Version, o.Generation+1, q.Time
	next.Owner, next.Editor = owner, editor
	if o.Generation == 0 {
		next.AwaitsData = q.Verb == ApplyAwaitingData
	} else if o.AwaitsData && o.hasItsData() { // the keys that the new spec adds have no data to wait for
		next.AwaitsData = false
	}
	return true, nil
}

// checkApply refuses an Apply that the object's state rules out, whatever its spec.
func (c *Core) checkApply(o *object, q *Request) *offer.Refusal {
	const beingDeleted = "is being deleted; apply it again when it is gone"
	// A deletion does not raise the generation, so a spec with only a generation may be meant for a
	// successor. The old object's Finalize would then clean up the successor's place.
	isCorrection := q.ForFinalize && q.Generation != nil

	switch {
	case q.Version != nil && *q.Version != c.cfg.Version: // a temporary refusal, since it ends with the deploy
		return c.refusal(offer.ReasonNotLeader, o.name,
			"the spec has version %d (allowed: %d, that of the leading instance); try again on another instance", *q.Version, c.cfg.Version)
	case o.frozen != "":
		return c.refusal(offer.ReasonInUse, o.name, "%s", o.frozen)
	case o.Deleting && isCorrection && !c.finalizeFails(o): // also just after a takeover, or an earlier correction
		return c.refusal(offer.ReasonInUse, o.name, "is being deleted, and its clean-up is not failing now; repeat this change if it fails")
	case o.Deleting && !c.finalizeFails(o):
		return c.refusal(offer.ReasonInUse, o.name, beingDeleted)
	case o.Deleting && !isCorrection:
		return c.refusal(offer.ReasonInUse, o.name,
			`%s. Its clean-up is failing. %s The request needs "generation" and "deleting": true. `+
				"If your file has both, use a newer `meros`: older ones do not send both.",
			beingDeleted, c.correctionAdvice(o))
	case q.Generation != nil && *q.Generation != o.Generation:
		return c.refusal(offer.ReasonConditionFailed, o.name, "%s not %d", phrase.HasGeneration(o.Generation), *q.Generation)
	case q.ForFinalize && !o.Deleting:
		return c.refusal(offer.ReasonConditionFailed, o.name, `is not being deleted (allowed: "deleting" only while Finalize fails)`)
	}
	return nil
}

// finalizeFails reports whether passes that fail or block hold up a deletion.
func (c *Core) finalizeFails(o *object) bool {
	return o.Deleting && !o.Finalized && o.frozen == "" && c.errorOf(o) != ""
}

func (c *Core) correctionAdvice(o *object) string {
	return "If the spec is the cause, save the output of `meros get " + c.cfg.Kind + " " + o.name + " --json` as FILE, " +
		phrase.CorrectSpec.String() + "."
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

// accessAfter returns Access once a request has changed the spec. The owner's default replaces the
// stored one; an editor's only fills a gap.
func (r *Record) accessAfter(q *Request, editor Caller) offer.ServiceAccess {
	if editor.Remote {
		return cmp.Or(r.Access, q.Access)
	}
	return cmp.Or(q.Access, r.Access)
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
