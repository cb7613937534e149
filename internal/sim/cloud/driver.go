package cloud

import (
	"encoding/binary"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// latency is the time of a call's way to the cloud, and of its way back.
const latency = 100 * time.Millisecond

// A Driver does for a world's leader what package master does: it runs the pools' core, and makes a new
// one from the stored records in each reign. It panics if the core writes what the registry refuses.
type Driver struct {
	// Before, if set, is called before each effect. If it returns false, the leader has died there.
	Before func(poolcore.Effect) bool
	// Every is the time between surveys. A test of many hours may raise it.
	Every time.Duration
	// Core is nil while nobody leads.
	Core *poolcore.Core
	// Tokens are the keys of the machines that have a join token.
	Tokens map[string]bool

	world          *sim.World
	cloud          *Cloud
	store          *registry.State
	log            []poolcore.Save
	reign, skipped uint64
	cores, writes  uint64
}

// Drive starts the pools of a world.
func Drive(w *sim.World, c *Cloud) *Driver {
	d := &Driver{Every: poolcore.SurveyEvery, world: w, cloud: c}
	d.replay(nil)
	d.tick()
	return d
}

func (d *Driver) tick() {
	d.world.After(d.Every, d.tick)
	var horizon time.Duration
	var known map[offer.SlaveID]bool
	if d.Core != nil {
		horizon, known = d.Core.Horizon(), d.Core.Slaves()
	}
	survey, reign := d.world.Survey(horizon, known)
	if survey == nil || reign == d.reign && d.Core == nil {
		d.Core = nil
		return
	}
	if reign != d.reign {
		d.reign = reign
		d.cores++
		cfg := poolcore.Config{Cluster: "sim", Reign: reign + d.skipped, Items: d.store.Items()}
		binary.BigEndian.PutUint64(cfg.Seed[:], d.cores)
		var err error
		if d.Core, err = poolcore.New(d.world.Now(), cfg); err != nil {
			panic(err)
		}
		survey, _ = d.world.Survey(d.Core.Horizon(), d.Core.Slaves())
	}
	d.perform(d.Core.Step(d.world.Now(), poolcore.Surveyed{Survey: survey}))
}

// Set sets a pool. Somebody must lead.
func (d *Driver) Set(p pool.Pool) error {
	if err := p.Validate(); err != nil {
		return err
	}
	effects, err := d.Core.Set(d.world.Now(), p)
	d.perform(effects)
	return err
}

// Delete deletes a pool. Somebody must lead.
func (d *Driver) Delete(name string, how pool.Removal) error {
	effects, err := d.Core.Delete(d.world.Now(), name, how)
	d.perform(effects)
	return err
}

// Stored returns how many items the pools have in the registry.
func (d *Driver) Stored() int { return d.store.Items().Len() }

// Snapshot returns a function that puts the pools' records back as they are now, and kills the leader.
func (d *Driver) Snapshot() (restore func()) {
	log := d.log[:len(d.log):len(d.log)]
	return func() {
		d.replay(log)
		d.skipped += 1 << 20
		d.KillLeader()
	}
}

// KillLeader kills the leading master for some seconds. Its calls still reach the cloud.
func (d *Driver) KillLeader() {
	d.Core = nil
	d.world.KillLeader(5 * time.Second)
}

func (d *Driver) replay(log []poolcore.Save) {
	d.store, d.log, d.Tokens = registry.New(), nil, map[string]bool{}
	d.apply(&registry.Open{Cluster: "sim", Master: "m1:5050", Level: registry.OldestLevel})
	d.apply(&registry.SetLevel{Level: registry.NewestLevel})
	for _, s := range log {
		d.save(s)
	}
}

func (d *Driver) apply(op registry.Op) {
	var key registry.Key
	d.writes++
	binary.BigEndian.PutUint64(key[:], d.writes)
	results := d.store.Apply(registry.Entry{Reign: d.store.View().Header().Reign, Commands: []registry.Command{{Key: key, Op: op}}})
	if results[0].Err != nil {
		panic(results[0].Err)
	}
}

func (d *Driver) save(s poolcore.Save) {
	d.log = append(d.log, s)
	for i := range s.Changes {
		d.apply(&registry.ChangeItems{Changes: s.Changes[i : i+1]})
	}
	for _, t := range s.Tokens {
		if d.Tokens[t.Key] = true; t.Expires.IsZero() {
			delete(d.Tokens, t.Key)
		}
	}
}

func (d *Driver) perform(effects []poolcore.Effect) {
	core := d.Core
	call := func(do func() poolcore.Event) {
		d.world.After(latency, func() {
			ev := do()
			d.world.After(latency, func() {
				if d.Core == core {
					d.perform(core.Step(d.world.Now(), ev))
				}
			})
		})
	}
	for _, e := range effects {
		if d.Before != nil && !d.Before(e) {
			d.KillLeader()
			return
		}
		switch e := e.(type) {
		case poolcore.Save:
			d.save(e)
		case poolcore.List:
			call(func() poolcore.Event {
				machines, err := d.cloud.List(e.Scope)
				return poolcore.Listed{Pool: e.Scope.Pool, Machines: machines, Err: err}
			})
		case poolcore.Create:
			call(func() poolcore.Event {
				machine, err := d.cloud.Create(e.Request)
				return poolcore.Created{Pool: e.Request.Pool, Key: e.Request.Key, Machine: machine, Err: err}
			})
		case poolcore.Delete:
			call(func() poolcore.Event {
				return poolcore.Deleted{Pool: e.Scope.Pool, Key: e.Machine.Key, Err: d.cloud.Delete(e.Machine)}
			})
		case poolcore.Release:
			call(func() poolcore.Event { return poolcore.Released{Pool: e.Pool, Key: e.Key} })
		case poolcore.Operate:
			if e.Call.Verb == message.VerbMarkGone {
				d.world.KeepOff(e.Call.Slave)
			}
			d.world.Ask(e.Call)
		case poolcore.Supply:
			d.world.Supply(e.Event)
		}
	}
}
