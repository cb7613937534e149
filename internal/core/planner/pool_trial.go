package planner

import (
	"maps"
	"math"
	"slices"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// A Trial places the demands of a Forecast on its slaves and on imagined ones, with the test of fit
// that grants use. Every change can be undone. Slaves are named by their indexes, the real ones first.
type Trial struct {
	p       *Planner
	from    *Forecast
	cfg     allocator.Config
	slaves  []trialSlave
	index   map[uint32]int // of real slaves, by number; looked up
	demands []*demand
	rules   map[allocator.Client]*offer.Constraints // looked up
	changes trial
	at      *trialSlave // the last one that the fit has looked up
	current *demand

	accounts map[accountKey]*account // looked up
	// added is the size of the imagined slaves, withdrawn that of slaves to be removed, and reserved what
	// placed demands will reserve.
	added, withdrawn, reserved resource.Quantities
}

type trialSlave struct {
	Slave
	number   uint32
	room     resource.Resources
	amounts  amounts // of room
	reserves bool    // some of room is reserved
}

// imagined is the number of an imagined slave, less its index.
const imagined = math.MaxUint32 / 2

// NewTrial begins a trial. cfg says which slaves are hidden from which frameworks.
func NewTrial(f *Forecast, cfg allocator.Config) *Trial {
	t := &Trial{from: f, cfg: cfg, slaves: slices.Clone(f.slaves), index: map[uint32]int{}, accounts: map[accountKey]*account{},
		rules: map[allocator.Client]*offer.Constraints{}}
	t.p = New(Config{Cluster: trialCluster{t: t}, Allocator: trialAllocator{t: t}})
	for key, a := range f.quotas.accounts {
		t.accounts[key] = new(*a)
	}
	for i := range t.slaves {
		t.index[t.slaves[i].number] = i
	}
	for i := range f.Demands {
		d := *f.Demands[i].demand
		d.units = slices.Clone(d.units)
		t.demands = append(t.demands, &d)
	}
	return t
}

// trialCluster and trialAllocator have the methods that a fit calls.
type (
	trialCluster struct {
		Cluster
		t *Trial
	}
	trialAllocator struct {
		allocator.Planning
		t *Trial
	}
)

func (t *Trial) indexOf(n uint32) int {
	if n >= imagined {
		return int(n - imagined)
	}
	return t.index[n]
}

func (c trialCluster) Slave(n uint32) Slave {
	c.t.at = &c.t.slaves[c.t.indexOf(n)]
	return c.t.at.Slave
}

func (c trialCluster) Framework(n uint32) Framework {
	return Framework{Framework: c.t.from.frameworks[n]}
}

// Admits has the allocator's rules, which the allocator applies only to slaves that it knows.
func (a trialAllocator) Admits(who allocator.Client, _ offer.SlaveID, wants resource.Resources) bool {
	t := a.t
	s, f := t.at, t.from.frameworks[t.current.client.owner.framework]
	hides := func(name string) bool { return s.Resources.Scalar(name) > 0 && wants.Scalar(name) == 0 }
	mayUseGPUs := t.cfg.GPUsToAll || f.Capabilities.Has(offer.GPUResources) || wants.HasGPU()
	hidesGPUs := s.Resources.HasGPU() && !mayUseGPUs
	hidesScarce := slices.ContainsFunc(t.cfg.Scarce, func(name string) bool { return name != resource.GPUs && hides(name) })
	remote := t.cfg.Region != "" && s.Domain.Region != "" && s.Domain.Region != t.cfg.Region
	if hidesGPUs || hidesScarce || remote && !f.Capabilities.Has(offer.RegionAware) {
		return false
	}
	rules := cached(t.rules, who, func() *offer.Constraints {
		rules, _ := offer.CompileConstraints(f.Constraints[who.Role]) // validated
		return rules
	})
	return rules.Pass(s.Slave.Slave)
}

// Slaves returns the number of slaves.
func (t *Trial) Slaves() int { return len(t.slaves) }

// Slave describes one of them.
func (t *Trial) Slave(i int) *offer.Slave { return t.slaves[i].Slave.Slave }

// Free returns the unreserved scalars of a slave that no task, grant, booked plan or placement takes.
func (t *Trial) Free(i int) resource.Quantities { return Unreserved(t.slaves[i].room, nil) }

// Waiting returns how many units of a demand are not placed.
func (t *Trial) Waiting(demand int) int { return t.demands[demand].waiting }

// Work measures the effort so far, in units of about 20 ns.
func (t *Trial) Work() int { return t.p.work.used }

// Mark returns the present state, for Undo.
func (t *Trial) Mark() int { return len(t.changes.undo) }

// Undo takes back all changes since Mark.
func (t *Trial) Undo(mark int) { t.changes.rollBack(mark) }

// Imagine adds a slave that has every function, of which only used is taken, and returns its index.
func (t *Trial) Imagine(s *offer.Slave, support offer.Support, used resource.Resources) int {
	room := minus(s.Resources, used)
	i := len(t.slaves)
	t.slaves = append(t.slaves, trialSlave{Slave: Slave{Slave: s, Presence: Open, Registered: true, Support: support, Unlisted: true},
		number: imagined + uint32(i), room: room, amounts: amountsOf(room)})
	t.changes.onRollBack(func() { t.slaves = t.slaves[:i] })
	if len(t.accounts) > 0 {
		assume(&t.changes, &t.added, t.added.Add(chargeOf(room)))
	}
	return i
}

func (t *Trial) newFit(d *demand) *fit {
	t.current = d
	return t.p.newFit(d, nil, d.waiting, func(n uint32) resource.Resources { return t.slaves[t.indexOf(n)].room })
}

// Holds reports whether a slave has room for any one unit of a demand, whatever quotas say and even if
// the unit avoids it.
func (t *Trial) Holds(demand, slave int) bool {
	d := t.demands[demand]
	return inTrial(func(inner *trial) bool {
		inner.ignoreAvoid(d)
		f := t.newFit(d)
		for i := range d.units {
			if f.put(i, t.slaves[slave].number, 1) > 0 {
				return true
			}
		}
		return false
	})
}

// Missing returns the abilities that a kind of slave lacks for the waiting units of a demand.
func (t *Trial) Missing(demand int, support offer.Support) (missing offer.Abilities) {
	units := t.demands[demand].units
	for i := range units {
		if units[i].waiting() > 0 {
			missing |= support.Missing(units[i].needs)
		}
	}
	return missing
}

// Place puts what it can of a demand on some slaves, in their order, and a gang whole or not at all.
// It returns the slaves that it has used and the scalars that it has taken.
func (t *Trial) Place(demand int, on []int) (used []int, taken resource.Quantities) {
	return t.place(t.demands[demand], on, t.bounds(t.demands[demand]))
}

// PlaceUnbounded is Place in a cluster that is large enough for all guarantees.
func (t *Trial) PlaceUnbounded(demand int, on []int) (used []int) {
	used, _ = t.place(t.demands[demand], on, nil)
	return used
}

func (t *Trial) place(d *demand, on []int, bounds []bound) (used []int, taken resource.Quantities) {
	if d.waiting == 0 {
		return nil, nil
	}
	f := t.newFit(d)
	f.rooms = t.rooms(d, bounds)
	needsReserved := false // which spares a fit on every free slave
	if len(bounds) > 0 {
		lack := lackIn(f.rooms, d.next()).headroom
		needsReserved = len(lack) > 0 && len(d.units) == 1
	}

	found := f.pack(func(u *unit, yield func(uint32) bool) {
		for _, i := range on {
			t.p.work.charge(1)
			s := &t.slaves[i]
			if s.amounts.covers(&u.amounts) && (s.reserves || !needsReserved) && !yield(s.number) {
				return
			}
		}
	})
	if !found {
		return nil, nil
	}
	preserve(&t.changes, d)
	d.units, d.spread = slices.Clone(d.units), slices.Clone(d.spread)
	for k := range d.spread {
		d.spread[k].counts = maps.Clone(d.spread[k].counts)
	}
	for _, sl := range f.slots {
		i := t.indexOf(sl.slave)
		t.setRoom(i, sl.left)
		t.charge(d, sl.got.NonShared())
		used, taken = append(used, i), taken.Add(scalarsOf(sl.got))
		d.countGranted(t.Slave(i), sl.units, 1)
		d.waiting -= totalUnits(sl.units)
	}
	return used, taken
}

func (t *Trial) setRoom(i int, room resource.Resources) {
	s := &t.slaves[i]
	was := s.room
	t.changes.onRollBack(func() { t.slaves[i].room, t.slaves[i].amounts = was, amountsOf(was) })
	s.room, s.amounts = room, amountsOf(room)
}

// Book takes away the room that the plans of a demand keep, for a demand that goes on waiting.
func (t *Trial) Book(demand int) {
	for _, sl := range t.from.Demands[demand].booked {
		if i, ok := t.index[sl.slave]; ok {
			t.setRoom(i, minus(t.slaves[i].room, sl.got.NonShared()))
		}
	}
}
