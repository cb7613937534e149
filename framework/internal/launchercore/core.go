package launchercore

import (
	"cmp"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
)

// A Core decides what is launched where. It belongs to one goroutine.
type Core struct {
	cfg core.Config
	now time.Time
	out []Effect
	seq uint64

	subscribed bool
	roles      map[string]*role
	order      []*role   // as configured
	rolesDue   time.Time // see leaveUnusedRoles; zero without joined roles
	rolesLeft  bool      // and the master has not heard of it

	groups        map[string]*unit
	tasks         map[offer.TaskID]*member // by submitted id
	attempts      map[offer.TaskID]*member // by the id of the live attempt, where it is not the submitted one
	replaced      map[offer.TaskID]*replacedAttempt
	replacedOrder ordered.Tree[*replacedAttempt] // in the order in which they were given up
	sets          map[string]*set
	regrouped     map[string]map[string]int // the Groups of Regrouped, by set; they outlive its tasks
	classes       map[string]*class
	rules         map[core.Constraint]*rule
	backoffs      map[string]*backoff
	backoffExpiry ordered.Tree[*backoff]
	queue         ordered.Tree[queueEntry] // units that wait, the most urgent first
	timers        ordered.Tree[unitTimer]  // the next first
	slaves        map[offer.SlaveID]int    // how many attempts run on each
	wipes         map[offer.TaskID]*wipe

	framework offer.FrameworkID
	lookup    volumeLookup
	tooFull   map[string]string // by ID, why a volume was not shrunk; until its task's next launch

	endsKept      bool // see Subscribed
	continued     bool // see Continued
	rolledBack    bool // likewise
	crashSuspects int  // units that run apart from other warm calls

	records        map[offer.SlaveID]*slaveRecord
	recordsDue     time.Time // see forgetIdleSlaves
	outcomes       clusterOutcomes
	avoided        []*slaveRecord        // the worst first
	avoidedIDs     []offer.SlaveID       // of these; replaced, never changed
	avoidUntil     time.Time             // the earliest end among them
	suspects       []*slaveRecord        // slaves because of which last retries wait
	failingSlaves  failingSlaves         // see used_last.go
	lineages       map[string][]*history // of ended tasks, oldest first
	savedHistories []*history            // the same in one list, with some that were inherited since

	demands  demands
	builds   builds
	seats    seats
	gpuCalls []gpuCall // some may have ended

	pool     offerPool
	run      *run
	runs     uint64
	searcher searcher
	hold     hold
	buf      []byte

	validTemplates [16]uint64 // values of Restored.Template, by their remainder
}

// New makes a Core.
func New(cfg core.Config) (*Core, error) {
	if err := ValidateConfig(cfg); err != nil {
		return nil, err
	}
	c := &Core{cfg: configWithDefaults(cfg), roles: map[string]*role{}, groups: map[string]*unit{}, tasks: map[offer.TaskID]*member{},
		attempts: map[offer.TaskID]*member{}, replaced: map[offer.TaskID]*replacedAttempt{}, sets: map[string]*set{}, classes: map[string]*class{}, rules: map[core.Constraint]*rule{},
		regrouped: map[string]map[string]int{},
		backoffs:  map[string]*backoff{}, slaves: map[offer.SlaveID]int{}, wipes: map[offer.TaskID]*wipe{},
		records: map[offer.SlaveID]*slaveRecord{}, lineages: map[string][]*history{}, failingSlaves: failingSlaves{}}
	c.replacedOrder = ordered.NewTree(lessReplaced)
	c.backoffExpiry = ordered.NewTree(lessBackoff)
	c.queue = ordered.NewTree(queueEntry.before)
	c.timers = ordered.NewTree(unitTimer.before)
	c.pool.reset()
	c.seats.init()
	c.tooFull = map[string]string{}
	c.demands.init(c.cfg.MaxDeclared)
	for _, name := range c.cfg.Roles {
		r := &role{name: name}
		c.roles[name] = r
		c.order = append(c.order, r)
	}
	return c, nil
}

// Step advances the core by one event and appends its effects to out. It is the only way to change
// the core. The effects must be performed in order.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if now.After(c.now) {
		c.now = now
		c.forgetIdleSlaves()
		c.forgetKinds()
		c.forgetSeats()
	}
	c.out = out
	switch ev := ev.(type) {
	case Subscribed:
		c.endsKept = ev.EndsKept
		c.framework = ev.Framework
		c.seats.prefix = cmp.Or(c.seats.prefix, ev.SlotPrefix)
		c.repeatLookup()
		c.handleSubscribed()
		c.useDemands(ev.Demands)
	case Disconnected:
		c.handleDisconnected()
	case Offered:
		c.handleGrants(ev.Offers)
		c.handleOffers(ev.Offers)
	case Explained:
		c.handleDemandStatuses(ev.Statuses)
	case Rescinded:
		c.handleRescinded(ev.Offers)
	case Updated:
		c.handleStatus(&ev.Status)
	case Operated:
		c.handleOperation(&ev.Status)
	case VolumesListed:
		c.handleVolumes(ev.List)
	case Submitted:
		c.submit(ev)
	case SubmittedGroup:
		c.submitGroup(ev)
	case Adopted:
		c.adopt(ev)
	case Restored:
		c.restore(ev, taskcheck.Stored)
	case Saved:
		c.restoreSaved(ev)
	case Continued:
		c.continued, c.rolledBack, c.cfg.RetryUnstarted = true, ev.RolledBack, true
	case Recovered:
		c.adoptReported(ev.Statuses)
	case Parked:
		c.park(ev.ID)
	case Evicted:
		c.evict(ev.ID)
	case Released:
		c.unpark(ev)
	case Killed:
		c.kill(ev)
	case Discounted:
		c.discount(ev)
	case Regrouped:
		c.regroup(ev)
	case Amended:
		c.amend(ev)
	case Requeued:
		c.requeueAttempt(ev)
	case HomeKept:
		c.keepHome(ev)
	case Abandoned:
		c.handleAbandoned(ev)
	case NotLaunched:
		c.notLaunched(ev)
	case Tick:
	default:
		panic(fmt.Sprintf("launcher: event %T is not known", ev))
	}
	c.leaveUnusedRoles()
	c.join()
	c.askForVolumes()
	c.fireTimers()
	c.match()
	switch ev.(type) {
	case Submitted, SubmittedGroup, Adopted, Restored, Saved, Parked, Evicted, Released, Killed, Discounted, Regrouped, Amended, HomeKept: // these come in bursts; the next Tick declares them together
	case Tick:
		c.fillSeats()
		c.emitHands()
		c.declare()
	default:
		c.fillSeats()
		c.declare()
	}
	c.suppressOrRevive()
	out, c.out = c.out, nil
	return out
}

// Deadline reports when the core next wants a Tick; zero means never.
func (c *Core) Deadline() time.Time {
	var at time.Time
	sooner := func(t time.Time) {
		if !t.IsZero() && (at.IsZero() || t.Before(at)) {
			at = t
		}
	}
	if c.run != nil {
		return c.now
	}
	if a, ok := c.timers.Min(); ok {
		sooner(a.at)
	}
	if b, ok := c.backoffExpiry.Min(); ok {
		sooner(b.expires)
	}
	sooner(c.pool.due)
	sooner(c.seatsDue())
	sooner(c.declarationDue())
	sooner(c.hold.until)
	sooner(c.avoidUntil)
	sooner(c.rolesDue)
	if c.subscribed {
		at = c.lookup.poll.Sooner(at)
	}
	for _, r := range c.order {
		sooner(r.reviveAt)
	}
	return at
}

func (c *Core) effect(e Effect) { c.out = append(c.out, e) }

func (c *Core) emitOutcome(o core.Outcome) {
	if c.continued {
		o.Progress = c.progressOf(&o)
	}
	c.effect(Tell{o})
}

func (c *Core) refuse(r *offer.Refusal) { c.effect(Refused{r}) }

// fireTimers handles the timers that are due, up to Config.Work of them.
func (c *Core) fireTimers() {
	for range c.cfg.Work {
		a, ok := c.timers.Min()
		if !ok || a.at.After(c.now) {
			break
		}
		c.handleTimer(a.unit)
	}
	c.expireBackoffs()
	c.expireAvoidance()
	if c.hold.unit != nil && !c.hold.until.After(c.now) && c.run == nil {
		c.expireHold()
	}
}

const reconcileBatch = 1000

// handleSubscribed reconciles every attempt that was launched, and repeats the kills that were in
// flight.
func (c *Core) handleSubscribed() {
	c.subscribed = true
	for _, r := range c.order {
		r.resetSubscription()
	}
	var refs []Ref
	add := func(at *core.Placed, lease time.Duration) {
		refs = append(refs, Ref{TaskOf(at), at.Slave, lease})
		if len(refs) == reconcileBatch {
			c.effect(Reconcile{refs})
			refs = nil
		}
	}
	for _, u := range c.unitsBySubmission() {
		if u.since.IsZero() {
			u.since, u.submitted = c.now, c.now
		}
		if u.phase != placed {
			continue
		}
		for _, m := range u.members {
			if !m.ended {
				add(&m.at, m.task.Task.Lease)
			}
		}
		u.killedAt = c.now
		c.killAgain(u)
		c.setTimer(u)
	}
	c.replacedOrder.Scan(func(s *replacedAttempt) bool { add(&s.at, s.lease); return true })
	if len(refs) > 0 {
		c.effect(Reconcile{refs})
	}
}

// handleDisconnected drops all offers, since the master has forgotten them.
func (c *Core) handleDisconnected() {
	c.subscribed = false
	c.retireAll()
	c.abortRun()
	c.pool.reset()
	c.hold = hold{}
}
