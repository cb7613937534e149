package poolcore

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// SurveyEvery is how often the shell sends Surveyed. That is the core's only clock.
const SurveyEvery = time.Second

// An Event is one of the structs below.
type Event interface{ event() }

type (
	// Surveyed shows the cluster as it is now.
	Surveyed struct {
		*mastercore.Survey
		Join Join
	}
	// Listed answers List.
	Listed struct {
		Pool     string
		Machines []pool.Machine
		Err      error
	}
	// Created answers Create.
	Created struct {
		Pool, Key string
		Machine   pool.Machine
		Err       error
	}
	// Deleted answers Delete.
	Deleted struct {
		Pool, Key string
		Err       error
	}
	// Released answers Release, whatever its outcome.
	Released struct{ Pool, Key string }
)

func (Surveyed) event() {}
func (Listed) event()   {}
func (Created) event()  {}
func (Deleted) event()  {}
func (Released) event() {}

// An Effect is one of the structs below.
type Effect interface{ effect() }

type (
	// Save commits changes, in their order, before any later effect is performed.
	Save struct {
		Changes []registry.ItemChange
		Tokens  []Token
	}
	// List calls the provider.
	List struct {
		Provider string
		Scope    pool.Scope
	}
	// Create calls the provider, with the key's join token added to the request.
	Create struct {
		Provider string
		Request  pool.Request
		Pin      string
	}
	// Delete calls the provider.
	Delete struct {
		Provider string
		Scope    pool.Scope
		Machine  pool.Machine
	}
	// Release is the last chance to fetch anything from a slave.
	Release struct {
		Pool, Key string
		Slave     offer.SlaveID
	}
	// Operate is an operator's call. It is repeated until a survey shows its result.
	Operate struct{ Call message.Operate }
	// Supply is for the master's core.
	Supply struct{ Event mastercore.Supplied }
	// Note is for the log.
	Note struct{ Event, Pool, Key, Text string }
)

// A Token is a machine's join token to store, or to delete if Expires is zero.
type Token struct {
	Pool, Key string
	Expires   time.Time
}

func (Save) effect()    {}
func (List) effect()    {}
func (Create) effect()  {}
func (Delete) effect()  {}
func (Release) effect() {}
func (Operate) effect() {}
func (Supply) effect()  {}
func (Note) effect()    {}

// Config is what a Core starts from.
type Config struct {
	Cluster    offer.ClusterID
	Reign      uint64
	Items      *registry.Items
	Allocation allocator.Config
	// Seed makes the keys. No two cores of a cluster may have the same.
	Seed [32]byte
}

// A Core has the pools of one leader. It belongs to one goroutine.
type Core struct {
	cfg        Config
	random     *rand.Rand
	began, now time.Time
	pools      []*group // by name
	survey     *mastercore.Survey
	join       Join
	supplies   map[uint64]mastercore.Supply // as last sent, by demand
	futile     map[pairing]time.Time        // until when a type is not added for a demand
	bounded    map[uint64]time.Time         // since when guarantees bound each demand; looked up
	owed       map[uint64]bool              // search.owed in the last survey, by demand; looked up

	save    Save
	written map[[2]string]int // index in save.Changes, by kind and key; looked up
	out     []Effect
}

// group is one pool.
type group struct {
	def pool.Pool
	state
	machines []*machine          // oldest first
	byKey    map[string]*machine // looked up
	// unclaimed are listed machines of other lineages that have no slave.
	unclaimed []*machine
	forgotten map[string]time.Time // keys that a late listing may still show, and since when
	avoided   map[string]avoidance // by type; looked up

	listings, creations, deletions calls
	listed                         time.Time // when the last listing was asked for
	known                          bool      // a listing has succeeded under this leader
	rejected                       failure   // the last request that the provider has rejected
	limit                          string    // what last kept it from adding a machine
	atLimit                        bool      // its maximum or its cost has done so in the last survey
	stream                         stream

	refused []*machine // of joint orders whose other machines are not all answered yet
	swapped time.Time  // when idle machines last made way for work
	gaveUp  time.Time  // when a machine last went unconfirmed for too long
	// These have no code while they do not apply.
	capacityProblem, guaranteeProblem offer.Problem
	capacityFor, capacityType         string // the record.Added and the type that capacityProblem names

	// overhead is what tasks that run on every slave take of a machine, once one has shown that to this leader.
	overhead      resource.Resources
	overheadKnown bool
	supports      map[string]seenSupport // by type; looked up
}

func newGroup(def pool.Pool) *group {
	return &group{def: def, byKey: map[string]*machine{}, forgotten: map[string]time.Time{}, avoided: map[string]avoidance{}}
}

func (p *group) add(m *machine) { p.machines, p.byKey[m.key] = append(p.machines, m), m }

func (p *group) bootTime() time.Duration { return cmp.Or(p.BootTime, assumedBoot) }

func (p *group) bootTimeout() time.Duration {
	return cmp.Or(p.def.BootTimeout, pool.DefaultBootTimeout)
}

func (p *group) paused() bool { return p.Failures >= maxFailures }

func (p *group) typeNamed(name string) (pool.Type, bool) {
	i := slices.IndexFunc(p.def.Types, func(t pool.Type) bool { return t.Name == name })
	if i < 0 {
		return pool.Type{}, false
	}
	return p.def.Types[i], true
}

func byPrice(a, b pool.Type) int { return cmp.Compare(a.Price, b.Price) }

// New loads the pools. It fails if a record cannot be read, because it could then forget a machine.
func New(now time.Time, cfg Config) (*Core, error) {
	c := &Core{cfg: cfg, random: rand.New(rand.NewChaCha8(cfg.Seed)), began: now, now: now, supplies: map[uint64]mastercore.Supply{},
		futile: map[pairing]time.Time{}, written: map[[2]string]int{}}
	err := c.load(cfg.Items)
	c.cfg.Items = nil
	return c, err
}

func (c *Core) pool(name string) *group {
	if i := slices.IndexFunc(c.pools, func(p *group) bool { return p.def.Name == name }); i >= 0 {
		return c.pools[i]
	}
	return nil
}

// Pools returns how many pools there are.
func (c *Core) Pools() int { return len(c.pools) }

// Horizon is how far ahead a survey should look: the time in which a new machine could be there.
func (c *Core) Horizon() (d time.Duration) {
	for i, p := range c.pools {
		if boot := p.bootTime(); i == 0 || boot < d {
			d = boot
		}
	}
	return d
}

// Slaves returns the slaves that a survey must show whatever their attributes are.
func (c *Core) Slaves() map[offer.SlaveID]bool {
	known := map[offer.SlaveID]bool{}
	for _, p := range c.pools {
		for _, m := range p.machines {
			if m.Slave != "" {
				known[m.Slave] = true
			}
		}
	}
	return known
}

// Step handles one event.
func (c *Core) Step(now time.Time, ev Event) []Effect {
	c.begin(now)
	switch ev := ev.(type) {
	case Surveyed:
		c.survey, c.join = ev.Survey, ev.Join
		c.matchSlaves()
		for _, p := range c.pools {
			c.updateMachines(p)
		}
		c.followRenumbered()
		failed := c.settleOrders()
		c.grow(failed)
		for _, p := range slices.Clone(c.pools) {
			c.shrink(p)
			c.list(p)
			c.finishDeletion(p)
		}
	case Listed:
		if p := c.pool(ev.Pool); p != nil {
			c.listed(p, ev)
		}
	case Created:
		if p := c.pool(ev.Pool); p != nil {
			c.created(p, ev)
		}
	case Deleted:
		if p := c.pool(ev.Pool); p != nil {
			c.deleted(p, ev)
		}
	case Released:
		if p := c.pool(ev.Pool); p != nil && p.byKey[ev.Key] != nil {
			p.byKey[ev.Key].releasing, p.byKey[ev.Key].released = false, p.byKey[ev.Key].Phase == removing
		}
	}
	for _, p := range c.pools {
		c.call(p)
	}
	return c.end()
}

func (c *Core) begin(now time.Time) {
	c.now = now
	for _, p := range c.pools {
		c.checkLineage(p)
	}
}

func (c *Core) end() (out []Effect) {
	if len(c.save.Changes) > 0 {
		out = append(out, c.save)
	}
	out = append(out, c.out...)
	c.save, c.out = Save{}, nil
	clear(c.written)
	return out
}

func (c *Core) emit(e Effect) { c.out = append(c.out, e) }

func (c *Core) check(def pool.Pool) error {
	switch p := c.pool(def.Name); {
	case p == nil && len(c.pools) >= pool.MaxPools:
		return offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("pool %s: there are %d pools, the most that is allowed", def.Name, len(c.pools)))
	case p == nil || !slices.ContainsFunc(p.machines, (*machine).exists):
	case p.def.Provider != def.Provider:
		return offer.Refuse(offer.ReasonInUse, fmt.Sprintf("provider %.40q: cannot change while the pool has machines (allowed: %q)", def.Provider, p.def.Provider))
	case !maps.Equal(p.def.Settings, def.Settings):
		return offer.Refuse(offer.ReasonInUse, "settings: cannot change while the pool has machines, which might not be found again")
	}
	return nil
}

// Set adds or replaces a valid pool. That ends a pause and a deletion, and forgets what was learnt.
func (c *Core) Set(now time.Time, def pool.Pool) ([]Effect, error) {
	if err := c.check(def); err != nil {
		return nil, err
	}
	p := c.pool(def.Name)
	if p == nil {
		p = newGroup(def)
		c.pools = append(c.pools, p)
		slices.SortFunc(c.pools, func(a, b *group) int { return cmp.Compare(a.def.Name, b.def.Name) })
	}
	c.begin(now)
	p.redefine(def)
	clear(c.futile)
	c.write(PoolKind, def.Name, def)
	c.saveState(p)
	c.list(p)
	return c.end(), nil
}

func (p *group) redefine(def pool.Pool) {
	p.def, p.Failures, p.Sizes, p.Deleting, p.rejected = def, 0, nil, false, failure{}
	p.avoided = map[string]avoidance{}
	p.supports = nil
	p.Suspensions = nil
	p.listings.retryAt, p.creations.retryAt, p.deletions.retryAt = time.Time{}, time.Time{}, time.Time{}
}

// Delete deletes a pool, or begins to.
func (c *Core) Delete(now time.Time, name string, how pool.Removal) ([]Effect, error) {
	p := c.pool(name)
	switch {
	case how != pool.IfEmpty && how != pool.Drain && how != pool.Abandon:
		return nil, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("machines %.40q: must be drain or abandon", how))
	case p == nil:
		return nil, offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("pool %.40q: does not exist", name))
	case how == pool.IfEmpty && len(p.machines)+len(p.unclaimed) > 0:
		return nil, offer.Refuse(offer.ReasonInUse, fmt.Sprintf("pool %s: has %s; use --drain to end their tasks and delete them", name,
			describe.Count(len(p.machines)+len(p.unclaimed), "machine")))
	}
	c.begin(now)
	p.Deleting = true
	if how == pool.Abandon {
		for _, m := range slices.Clone(p.machines) {
			c.forget(p, m)
		}
		p.Doubt = time.Time{}
	}
	c.saveState(p)
	c.finishDeletion(p)
	return c.end(), nil
}

// finishDeletion drops a deleted pool once it has no machine, and none can appear late.
func (c *Core) finishDeletion(p *group) {
	if p.Deleting && len(p.machines) == 0 && c.now.Sub(p.Doubt) > listingLag {
		c.write(PoolKind, p.def.Name, nil)
		c.write(stateKind, p.def.Name, nil)
		c.pools = slices.DeleteFunc(c.pools, func(o *group) bool { return o == p })
		c.emit(Note{Event: "pool deleted", Pool: p.def.Name})
	}
}
