package marathoncore

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/framework/internal/recovery"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// A Core decides what runs. It belongs to one goroutine.
type Core struct {
	cfg marathontypes.Config
	now time.Time
	out []Effect
	rnd *rand.Rand
	seq uint64

	loaded      bool
	apps        ordered.Map[string, *app]           // by ID, including deleted apps that still have versions
	groups      ordered.Map[string, []groupVersion] // ascending, including deleted groups
	roots       []spec.Time                         // the root group's versions, ascending
	last        spec.Time                           // the highest version so far
	instances   map[string]*instance
	parts       map[string]*part // pod containers by task ID
	deployments []*deployment    // in the order in which they began
	totals      totals
	restore     *restore // nil unless the store was rolled back a short time ago

	holds   map[string]*hold       // by the ID of the held volumes
	targets map[string]*hold       // by the ID of a target, while the launcher has its task
	wiping  map[string]*idleVolume // that are being destroyed, by ID
	survey  survey

	queued  []Asked // requests that wait for change
	change  *change // the request being committed, or nil
	tokens  uint64
	waits   map[uint64]func(err string) // for commits, by token
	batch   batch                       // the launcher's uncommitted outcomes
	full    bool                        // the last commit failed for lack of space
	expired []Change                    // deletions of old versions, still to be committed
	timers  ordered.Tree[*timer]
	dirty   []*app // apps to reconcile

	pendingKills []*instance // killed once they are stored as terminating

	remarked   []*app                        // whose latest version has become fully available, or ended its wait, in this Step
	bySlave    map[offer.SlaveID][]*instance // the placed instances; never ranged over
	drains     recovery.Drains
	drainTimer *timer // ends the drains that a new subscription has not confirmed

	reviewed ordered.Map[string, *app] // the apps that may have problems
	review   *timer
	problems []offer.Problem // as last reported

	lastTrial uint64 // the number of the trial that began last

	slaves slaveList

	secrets map[string]spec.Time // when each readable stored secret was set

	disconnected    bool      // there is no connection to a master
	connectedAt     time.Time // when this leader began, or its connection last changed
	lastProbeAnswer time.Time // when any instance has last answered a health check

	unreached  map[string]unreachedSlave // by ID
	portOffset int                       // from PortMin to the first service port that is picked
	restoredAt time.Time                 // when this leader found its store rolled back; zero if it did not
}

// New makes a Core. Its first event must be Loaded.
func New(cfg marathontypes.Config) (*Core, error) {
	if err := ValidateConfig(cfg); err != nil {
		return nil, err
	}
	return &Core{cfg: configWithDefaults(cfg), instances: map[string]*instance{}, parts: map[string]*part{}, waits: map[uint64]func(string){},
		bySlave:   map[offer.SlaveID][]*instance{},
		unreached: map[string]unreachedSlave{},
		holds:     map[string]*hold{}, targets: map[string]*hold{}, wiping: map[string]*idleVolume{},
		apps:     ordered.NewMap[string, *app](),
		groups:   ordered.NewMap[string, []groupVersion](),
		reviewed: ordered.NewMap[string, *app](),
		drains:   recovery.NewDrains(),
		totals: totals{
			ports:         map[int]int{},
			names:         map[string][]string{},
			deletedApps:   ordered.NewSet[string](),
			deletedGroups: ordered.NewSet[string](),
		},
		timers: ordered.NewTree(func(a, b *timer) bool {
			if !a.at.Equal(b.at) {
				return a.at.Before(b.at)
			}
			return a.seq < b.seq
		})}, nil
}

// Step advances the core by one event and appends its effects to out. It is the only way to change
// the core. Effects must be performed in order.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if now.After(c.now) {
		c.now = now
	}
	c.out = out
	switch ev := ev.(type) {
	case Loaded:
		c.survey.enabled = ev.ListsVolumes
		c.connectedAt = c.now
		c.load(ev)
	case Resumed:
		c.clusterResumed()
	case Asked:
		c.handleRequest(ev)
	case Committed:
		c.committed(ev)
	case Told:
		c.handleOutcomes(ev)
	case Probed:
		c.handleProbe(&ev)
	case Apart:
		c.disconnected, c.connectedAt = ev.Now, c.now
		c.stopLeaseCountdowns()
		if ev.Now {
			c.interruptUptimes()
		} else {
			c.doubtDrains()
		}
	case Draining:
		c.setDraining(ev.Slave, !ev.Cancelled)
	case SecretsListed:
		c.handleSecrets(ev.Secrets)
	case SlavesListed:
		c.handleSlaves(ev.Slaves)
	case VolumesListed:
		c.handleVolumes(ev)
	case Tick:
	default:
		panic(fmt.Sprintf("marathon: event %T is not known", ev))
	}
	c.fireTimers()
	c.reconcileDirty()
	c.commitPendingKills()
	c.storeMarks()
	c.askForVolumes()
	out, c.out = c.out, nil
	return out
}

// Deadline reports when the core next wants a Tick; zero means never.
func (c *Core) Deadline() time.Time {
	if len(c.dirty) > 0 {
		return c.now
	}
	if a, ok := c.timers.Min(); ok {
		return c.survey.poll.Sooner(a.at)
	}
	return c.survey.poll.Sooner(time.Time{})
}

func (c *Core) effect(e Effect) { c.out = append(c.out, e) }

// commit persists changes and calls done with the error text, which is empty on success. If parts
// is set, the changes need not be atomic.
func (c *Core) commit(changes []Change, parts bool, done func(err string)) {
	c.issue(Commit{Changes: changes, Parts: parts}, done)
}

func (c *Core) issue(e Commit, done func(err string)) {
	c.tokens++
	e.Token, c.waits[c.tokens] = c.tokens, done
	c.effect(e)
}

func (c *Core) committed(ev Committed) {
	if done := c.waits[ev.Token]; done != nil {
		delete(c.waits, ev.Token)
		c.full = ev.Full
		done(ev.Err)
	}
}

// A timer calls do in the first Step at or after its time. Ties fire in creation order.
type timer struct {
	at  time.Time
	seq uint64
	do  func()
}

// maxTimersPerStep bounds how many timers fire in one Step.
const maxTimersPerStep = 5000

// setTimer schedules do for time t.
func (c *Core) setTimer(t time.Time, do func()) *timer {
	c.seq++
	a := &timer{t, c.seq, do}
	c.timers.Set(a)
	return a
}

// stopTimer cancels a timer, which may be nil.
func (c *Core) stopTimer(a *timer) {
	if a != nil {
		c.timers.Delete(a)
	}
}

func (c *Core) fireTimers() {
	for range maxTimersPerStep {
		a, ok := c.timers.Min()
		if !ok || a.at.After(c.now) {
			return
		}
		c.timers.Delete(a)
		a.do()
	}
}

// uuid returns a version 4 UUID from the seeded generator.
func (c *Core) uuid() string {
	var u offer.UUID
	for i := 0; i < len(u); i += 8 {
		n := c.rnd.Uint64()
		for j := range 8 {
			u[i+j] = byte(n >> (8 * j))
		}
	}
	u[6], u[8] = u[6]&0x0f|0x40, u[8]&0x3f|0x80
	return u.String()
}

// nextVersion returns the current time, raised if necessary above the last version.
func (c *Core) nextVersion() spec.Time {
	return max(TimeOf(c.now), c.last+1)
}

// markDirty queues an app for reconciliation before the Step ends.
func (c *Core) markDirty(a *app) {
	if !a.dirty {
		a.dirty = true
		c.dirty = append(c.dirty, a)
	}
}

// reconcileDirty reconciles the dirty apps and advances their deployments. An app that hits
// Config.Work stays dirty for the next Step.
func (c *Core) reconcileDirty() {
	if !c.loaded {
		return
	}
	for len(c.dirty) > 0 {
		now := c.dirty
		c.dirty = nil
		again := false
		for _, a := range now {
			a.dirty = false
		}
		for _, a := range now {
			if c.reconcileApp(a) {
				c.markDirty(a)
				again = true
			}
			if a.deployment != nil {
				c.advanceDeployment(a.deployment)
			}
		}
		if again {
			return
		}
	}
}
