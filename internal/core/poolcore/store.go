package poolcore

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
)

// The kinds of item. Their values are JSON, and a stored format.
const (
	PoolKind    = "pool"         // by name, each a pool.Pool
	stateKind   = "pool-state"   // by name, each a state
	machineKind = "pool-machine" // by key, each a record
)

// restoreGap is less than the reigns that a restore skips, and more than elections ever use.
const restoreGap = 1 << 19

// state is what a pool remembers beside its definition.
type state struct {
	// Lineage is part of each key. It changes with a restore, so a machine that has it and no record
	// was given up by these masters, and not made by others whose records are lost.
	Lineage string `json:"lineage"`
	Reign   uint64 `json:"reign"` // in which the lineage began
	// Failures counts the machines in a row that have not registered, and Booted is when one last did.
	Failures int               `json:"failures,omitempty"`
	Booted   time.Time         `json:"booted,omitzero"`
	BootTime time.Duration     `json:"boot_time_ns,omitempty"` // a moving average
	Sizes    map[string]string `json:"sizes,omitempty"`        // as learnt, by type
	// Hours and Cost are those of the machines that have gone.
	Hours    float64 `json:"hours,omitempty"`
	Cost     float64 `json:"cost,omitempty"`
	Deleting bool    `json:"deleting,omitempty"`
	// Doubt is when a machine was last deleted that the provider may not have found. It may yet appear.
	Doubt time.Time `json:"doubt,omitzero"`
	// Suspensions are by type. One that has ended stays, so that the next is longer.
	Suspensions map[string]suspension `json:"suspensions,omitempty"`
}

type phase string

const (
	creating phase = "creating"
	booting  phase = "booting"
	running  phase = "running"
	removing phase = "removing"
	deleting phase = "deleting"
)

// record is what is stored of a machine.
type record struct {
	Pool    string        `json:"pool"`
	Type    string        `json:"type"`
	Digest  uint32        `json:"digest,omitempty"` // of its type as it was then; 0 if it was adopted
	ID      string        `json:"id,omitempty"`
	Slave   offer.SlaveID `json:"slave,omitempty"` // the last that has named it
	Phase   phase         `json:"phase"`
	Created time.Time     `json:"created"`
	Since   time.Time     `json:"since"` // in this phase
	Price   float64       `json:"price,omitempty"`
	Added   string        `json:"added"`
	Removed string        `json:"removed,omitempty"` // why it is removing or deleting
	// Deactivated is true if the pool has taken its slave out of use, and not an operator.
	Deactivated bool       `json:"deactivated,omitempty"`
	Join        Join       `json:"join,omitzero"` // while it is creating
	Order       jointOrder `json:"order,omitzero"`
	// Bounded is true if the guarantees of other roles bounded the demand that it was added for.
	Bounded bool `json:"bounded,omitempty"`
}

// digest stands for all of a type that shapes its machines.
func digest(t pool.Type) uint32 {
	return crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %q %q %q %t %q", t.Resources, t.Attributes, t.Region, t.Zone, t.Reclaimable, t.Settings))
}

// A Join is the part of a request that may change between a call and its repetition, and so is stored.
type Join struct {
	Masters []string `json:"masters"`
	Pin     string   `json:"pin,omitempty"` // of the built-in authority
}

func (c *Core) load(items *registry.Items) error {
	decode := func(it *registry.Item, v any) error {
		if err := json.Unmarshal(it.Value, v); err != nil {
			return fmt.Errorf("read %s %q: %w", it.Kind, it.Key, err)
		}
		return nil
	}
	for it := range items.OfKind(PoolKind) {
		var def pool.Pool
		if err := decode(it, &def); err != nil {
			return err
		}
		p := newGroup(def)
		if it, ok := items.Get(stateKind, def.Name); ok {
			if err := decode(it, &p.state); err != nil {
				return err
			}
		}
		c.pools = append(c.pools, p)
	}
	for it := range items.OfKind(machineKind) {
		m := &machine{key: it.Key}
		if err := decode(it, &m.record); err != nil {
			return err
		}
		if p := c.pool(m.Pool); p != nil {
			p.add(m)
		}
	}
	for _, p := range c.pools {
		slices.SortStableFunc(p.machines, func(a, b *machine) int { return a.Created.Compare(b.Created) })
	}
	return nil
}

// checkLineage begins a lineage in a pool that is new or restored. Restored records of machines
// without a slave are dropped: their slaves may have registered since and be at work. A listing brings
// them back.
func (c *Core) checkLineage(p *group) {
	if p.Lineage != "" && c.cfg.Reign < p.Reign+restoreGap {
		return
	}
	p.Lineage, p.Reign = fmt.Sprintf("m%08x-", c.random.Uint32()), c.cfg.Reign
	c.saveState(p)
	for _, m := range slices.Clone(p.machines) {
		if m.Phase == creating || m.Phase == booting {
			c.forget(p, m)
		}
	}
}

func (c *Core) newKey(p *group) string { return fmt.Sprintf("%s%016x", p.Lineage, c.random.Uint64()) }

func (p *group) made(key string) bool { return strings.HasPrefix(key, p.Lineage) }

// write adds a change to the Save that precedes the other effects of this step. A nil v deletes.
func (c *Core) write(kind, key string, v any) {
	change := registry.ItemChange{Kind: kind, Key: key, Version: registry.AnyVersion}
	if v != nil {
		change.Value, _ = json.Marshal(v) // its numbers are finite
	}
	name := [2]string{kind, key}
	if i, ok := c.written[name]; ok {
		c.save.Changes[i] = change
		return
	}
	c.written[name] = len(c.save.Changes)
	c.save.Changes = append(c.save.Changes, change)
}

func (c *Core) saveState(p *group) { c.write(stateKind, p.def.Name, p.state) }

func (c *Core) saveMachine(m *machine) { c.write(machineKind, m.key, m.record) }
