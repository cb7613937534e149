package core

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/tidwall/btree"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// A Core decides what runs. It belongs to one goroutine.
type Core struct {
	cfg Config
	now time.Time
	out []Effect
	rnd *rand.Rand
	seq uint64

	loaded      bool
	apps        btree.Map[string, *app]           // by id; those that are gone too, while their versions are kept
	groups      btree.Map[string, []groupVersion] // what was said about groups themselves, ascending; those that are gone too
	roots       []spec.Time                       // the versions of everything together, ascending
	last        spec.Time                         // the highest version that was given
	instances   map[string]*instance
	parts       map[string]*part // of instances of pods, by the ids of their tasks
	deployments []*deployment    // in the order in which they began
	totals      totals

	asked   []Asked // that wait for the one that is being committed
	change  *change // that one; nil if there is none
	tokens  uint64
	waits   map[uint64]func(err string) // for commits, by token
	batch   batch                       // what the launcher has told last
	full    bool                        // the store had no room for the last of them that was answered
	expired []Change                    // versions that are forgotten, and that the store has
	alarms  *btree.BTreeG[*alarm]
	dirty   []*app // about which something has changed

	sentenced []*instance // that are to end, and are killed once that is written down

	proven []*app // whose latest version has become fully available in this Step
	drains btree.Map[offer.SlaveID, *drain]

	reviewed btree.Map[string, *app] // the apps that may have problems
	review   *alarm
	problems []offer.Problem // as last reported

	apart  bool      // there is no connection to a master
	answer time.Time // when any instance has last answered a health check
}

// New makes a Core. Its first event must be Loaded.
func New(cfg Config) (*Core, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	return &Core{cfg: cfg.withDefaults(), instances: map[string]*instance{}, parts: map[string]*part{}, totals: totals{ports: map[int]int{}}, waits: map[uint64]func(string){},
		alarms: btree.NewBTreeGOptions(func(a, b *alarm) bool {
			if !a.at.Equal(b.at) {
				return a.at.Before(b.at)
			}
			return a.seq < b.seq
		}, btree.Options{NoLocks: true})}, nil
}

// Step advances the core by one event and appends its effects to out. It is the only way to change the core. Effects must be performed in
// their order.
func (c *Core) Step(now time.Time, ev Event, out []Effect) []Effect {
	if now.After(c.now) {
		c.now = now
	}
	c.out = out
	switch ev := ev.(type) {
	case Loaded:
		c.load(ev.Entries)
	case Asked:
		c.ask(ev)
	case Committed:
		c.committed(ev)
	case Told:
		c.told(ev)
	case Probed:
		c.probed(&ev)
	case Apart:
		c.apart = ev.Now
		if !ev.Now {
			c.doubtDrains()
		}
	case Draining:
		c.setDraining(ev.Slave, !ev.Cancelled)
	case Tick:
	default:
		panic(fmt.Sprintf("marathon: event %T is not known", ev))
	}
	c.ring()
	c.tendAll()
	c.execute()
	c.storeAvailableVersions()
	out, c.out = c.out, nil
	return out
}

// Deadline reports when the core next wants a Tick; zero means never.
func (c *Core) Deadline() time.Time {
	if len(c.dirty) > 0 {
		return c.now
	}
	if a, ok := c.alarms.Min(); ok {
		return a.at
	}
	return time.Time{}
}

func (c *Core) effect(e Effect) { c.out = append(c.out, e) }

// commit has changes made durable, and then calls done, with an error in words if they are not.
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

// An alarm is something that is done later.
type alarm struct {
	at  time.Time
	seq uint64
	do  func()
}

// maxRings bounds how many alarms one Step hears.
const maxRings = 5000

// at has do called when the time has come.
func (c *Core) at(t time.Time, do func()) *alarm {
	c.seq++
	a := &alarm{t, c.seq, do}
	c.alarms.Set(a)
	return a
}

// unset forgets an alarm; nil does nothing.
func (c *Core) unset(a *alarm) {
	if a != nil {
		c.alarms.Delete(a)
	}
}

func (c *Core) ring() {
	for range maxRings {
		a, ok := c.alarms.Min()
		if !ok || a.at.After(c.now) {
			return
		}
		c.alarms.Delete(a)
		a.do()
	}
}

// uuid makes an id that nobody else makes.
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

// version gives the next version: the time, but always a higher one.
func (c *Core) version() spec.Time {
	return max(spec.TimeOf(c.now), c.last+1)
}

// touch has an app looked at before the Step ends.
func (c *Core) touch(a *app) {
	if !a.dirty {
		a.dirty = true
		c.dirty = append(c.dirty, a)
	}
}

// tendAll looks at what has changed. What is found to need more work stays for the next Step.
func (c *Core) tendAll() {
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
			if c.tend(a) {
				c.touch(a)
				again = true
			}
			if a.deployment != nil {
				c.advance(a.deployment)
			}
		}
		if again {
			return
		}
	}
}
