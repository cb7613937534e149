package controllercore

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

const (
	jobsPerStep = 256
	maxCommits  = 256 // in flight
)

// Config describes a kind.
type Config struct {
	// Kind is its name. Required.
	Kind string
	// Version defaults to 0.
	Version int
	// Role is for tasks that name none. Required.
	Role string
	// Limits default to none.
	Limits Usage
	// SplitPasses is that of the Kind. Defaults to false.
	SplitPasses bool
	// Admit validates a spec, and returns it and the status in the present version. Old is nil at creation.
	// An edit may repeat fields of the old spec that the kind does not know. Required.
	Admit func(old *Record, spec json.RawMessage, edit bool) (newSpec, status json.RawMessage, err error)
	// AdmitInput validates the payload of a SetValue or a SendEvent, and returns it in a canonical form.
	// Required.
	AdmitInput func(verb Verb, name string, payload json.RawMessage) (json.RawMessage, error)
	// Build identifies the program. It is a function because only a Mark needs it. Required.
	Build func() string
	// Pass runs Reconcile, or Finalize for an object that is being deleted. Required.
	Pass func(Input) Result
}

// A Core has the objects of one kind while an instance leads.
type Core struct {
	cfg Config
	now time.Time
	out []Effect

	objects ordered.Map[string, *object]
	// system is a nameless object that stores the entries which belong to no other.
	system  *object
	members map[offer.TaskID]memberRef // by the ID that the launcher has
	serial  int64                      // of the newest task or object
	encoder sparse.Encoder

	queue   []*object // may have a job to do
	timers  ordered.Tree[*timer]
	tokens  uint64
	commits map[uint64]func(*offer.Refusal)
	held    bool   // no pass runs, because slaves are still reporting after a restore
	onHold  bool   // the cluster is on hold, so the wait for slaves has not begun
	epoch   uint64 // of the master at Loaded
	stalled bool   // no pass runs, because a callback is blocked

	restored time.Time // when the kind last resumed from a backup; zero if it never has

	batch      batch
	bySlave    slaveIndex
	drains     recovery.Drains
	drainTimer *timer
	slaves     slaveList
	departures departures
	liveness   liveness
	expiry     expiry
	survey     survey
	accounts   accounts
	changes    changeLog
	problems   problemList
	counters   Counters
}

// An object has Generation zero while its creation is not stored, and after its deletion.
type object struct {
	Record
	attachments
	name  string
	tasks ordered.Map[string, *task] // by key

	frozen  string                                   // why no pass may run; empty if one may
	damaged []string                                 // the keys of its entries that do not decode
	spared  ordered.Map[offer.TaskID, offer.SlaveID] // its tasks that run without a readable record

	findings *findings                                // of the last list of volumes, until they are applied
	orphans  []*inventory.Set                         // volumes with its name, but without a record
	strays   ordered.Map[offer.TaskID, offer.SlaveID] // see noteStray
	holds    map[offer.TaskID]hold
	loss     *inventory.Loss // nil unless one is unacknowledged

	queued   bool
	busy     bool                     // a commit is in flight
	unsaved  ordered.Map[string, any] // entries that outcomes have changed; nil deletes one
	retry    *timer                   // set after unsaved was refused
	requests []Asked
	passNext bool // a request came last, so a pass has precedence
	passState

	availability availability

	charged  charge
	sequence uint64 // of its last change; see changeLog
}

func newObject(name string) *object {
	return &object{
		name:    name,
		tasks:   ordered.NewMap[string, *task](),
		spared:  ordered.NewMap[offer.TaskID, offer.SlaveID](),
		strays:  ordered.NewMap[offer.TaskID, offer.SlaveID](),
		unsaved: ordered.NewMap[string, any](),
	}
}

// New returns a Core that waits for Loaded.
func New(cfg Config) *Core {
	return &Core{
		cfg:      cfg,
		system:   newObject(""),
		objects:  ordered.NewMap[string, *object](),
		members:  map[offer.TaskID]memberRef{},
		commits:  map[uint64]func(*offer.Refusal){},
		batch:    batch{unsaved: ordered.NewSet[string]()},
		bySlave:  slaveIndex{},
		drains:   recovery.NewDrains(),
		slaves:   slaveList{watchers: ordered.NewMap[string, *object]()},
		liveness: liveness{objects: ordered.NewMap[string, *object]()},
		changes:  changeLog{names: ordered.NewMap[uint64, string]()},
		problems: problemList{suspects: ordered.NewMap[string, *object]()},
		timers:   ordered.NewTree((*timer).before),
		survey:   survey{wiping: map[offer.TaskID]bool{}, adoptable: map[string]bool{}},
		accounts: accounts{byOwner: map[string]Usage{}},
	}
}

// Step advances the core by one event, and appends its effects to out.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	c.now, c.out = now, out
	switch ev := ev.(type) {
	case Loaded:
		c.load(ev)
	case Resumed:
		c.resumed()
	case Asked:
		c.handleRequest(ev)
	case Reported:
		c.handleOutcomes(ev)
	case Committed:
		done := c.commits[ev.Token]
		delete(c.commits, ev.Token)
		done(ev.Err)
	case Authorized:
		c.handleAuthorized(ev)
	case Rejected:
		c.handleRejected(ev)
	case SlavesListed:
		c.handleSlaves(ev)
	case SlavesChecked:
		c.handleSlavesChecked(ev)
	case SlavesProbed:
		c.handleSlavesProbed(ev)
	case VolumesListed:
		c.handleVolumes(offer.VolumeList(ev))
	case Draining:
		c.setDraining(ev.Slave, !ev.Cancelled)
	case ClockSetBack:
		c.limitRestored(ev.To)
	case Resubscribed:
		c.doubtDrains()
	case Unblocked:
		c.handleUnblocked(ev)
	case Tick:
	default:
		panic(fmt.Sprintf("controller: event %T is not known", ev))
	}
	c.fireTimers()
	for n := 0; n < jobsPerStep && c.hasWork(); n++ {
		o := c.queue[0]
		c.queue[0], c.queue = nil, c.queue[1:]
		o.queued = false
		c.runNextJob(o)
	}
	c.answerPolls()
	c.askForVolumes()
	out, c.out = c.out, nil
	return out
}

// Deadline reports when the core next wants a Tick; zero means never.
func (c *Core) Deadline() time.Time {
	if c.hasWork() {
		return c.now
	}
	if t, ok := c.timers.Min(); ok {
		return c.survey.poll.Sooner(t.at)
	}
	return c.survey.poll.Sooner(time.Time{})
}

func (c *Core) hasWork() bool { return len(c.queue) > 0 && len(c.commits) < maxCommits }

func (c *Core) effect(e Effect) { c.out = append(c.out, e) }

func (c *Core) enqueue(o *object) {
	if !o.queued {
		o.queued = true
		c.queue = append(c.queue, o)
	}
}

// runNextJob stores an object's outcomes, or else lets requests and passes take turns.
func (c *Core) runNextJob(o *object) {
	switch {
	case o.busy:
	case o.unsaved.Len() > 0 && o.retry == nil:
		c.saveOutcomes(o)
	case o.findings != nil:
		c.applyFindings(o)
		c.enqueue(o)
	case o.authorized && o.unsaved.Len() == 0:
		c.commitPending(o)
		c.enqueue(o)
	case c.mayPass(o) && (o.passNext || len(o.requests) == 0):
		o.passNext = false
		c.runPass(o)
		c.enqueue(o)
	case len(o.requests) > 0:
		ask := o.requests[0]
		o.requests[0], o.requests, o.passNext = Asked{}, o.requests[1:], true
		c.serveWrite(o, ask)
		c.enqueue(o)
	case o.Generation == 0 && o.unsaved.Len() == 0:
		if present, _ := c.objects.Get(o.name); present == o {
			c.objects.Delete(o.name)
		}
	}
}

// commit stores changes of an object, which is busy until done is called.
func (c *Core) commit(o *object, changes []keyvalue.Change, addsWork bool, done func(*offer.Refusal)) {
	c.tokens++
	c.counters.Commits++
	o.busy = true
	c.commits[c.tokens] = func(err *offer.Refusal) {
		o.busy = false
		done(err)
		c.charge(o, o.Owner.Name, o.usage())
		c.enqueue(o)
	}
	e := Commit{Token: c.tokens, Changes: changes}
	if addsWork {
		e.Reserve = c.accounts.all.Objects + c.accounts.all.Tasks
	}
	c.effect(e)
}

// A batch is the launcher's outcomes that are being stored.
type batch struct {
	token      uint64 // zero if there is none
	unsaved    ordered.Set[string]
	redelivery recovery.Redelivery[core.Outcome]
}

type timer struct {
	at     time.Time
	number uint64
	fire   func()
}

func (t *timer) before(u *timer) bool {
	return t.at.Before(u.at) || t.at.Equal(u.at) && t.number < u.number
}

// setTimer replaces the timer in slot, which is nil again once it has fired.
func (c *Core) setTimer(slot **timer, after time.Duration, fire func()) {
	c.stopTimer(slot)
	c.tokens++
	*slot = &timer{c.now.Add(after), c.tokens, func() {
		*slot = nil
		fire()
	}}
	c.timers.Set(*slot)
}

func (c *Core) stopTimer(slot **timer) {
	if *slot != nil {
		c.timers.Delete(*slot)
		*slot = nil
	}
}

func (c *Core) fireTimers() {
	for range jobsPerStep {
		t, ok := c.timers.Min()
		if !ok || t.at.After(c.now) {
			return
		}
		c.timers.Delete(t)
		t.fire()
	}
}
