package poolcore

import (
	"slices"
	"time"

	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// assumedDisk is the MB of a type that names no disk, until one of its slaves has measured it. It is
// ample, because too little would keep that first machine from being added.
const assumedDisk = 16 << 20

// size returns what the slave of a type offers.
func (p *group) size(t pool.Type) resource.Resources {
	if learnt, err := resource.Parse(p.Sizes[t.Name]); err == nil && len(learnt) > 0 {
		return learnt
	}
	size, _ := resource.Parse(t.Resources) // validated
	if len(size.Ports()) == 0 {
		size = size.Add(resource.Resources{resource.NewRanges(resource.Ports, resource.Range{Begin: 31000, End: 32000})})
	}
	if size.Scalar(resource.Disk) == 0 {
		size = size.Add(resource.Resources{resource.NewScalar(resource.Disk, resource.Units(assumedDisk))})
	}
	return size
}

func (p *group) template(t pool.Type) offer.Slave {
	attributes, _ := offer.ParseAttributes(attributesOf(p.def.Name, "new", t)) // validated
	return offer.Slave{Resources: p.size(t), Attributes: attributes, Domain: offer.Domain{Region: t.Region, Zone: t.Zone}}
}

// A seenSupport is what the newest slave of a type could run, and when that was last seen.
type seenSupport struct {
	offer.Support
	at time.Time
}

// learnSupport notes what each type can run. A type that has not been seen for a while counts as able
// to run anything again, since its image may have changed.
func (c *Core) learnSupport(p *group) {
	if p.supports == nil {
		p.supports = map[string]seenSupport{}
	}
	for _, t := range p.def.Types {
		if c.now.Sub(p.supports[t.Name].at) > futileFor {
			delete(p.supports, t.Name)
		}
		for _, m := range slices.Backward(p.machines) {
			if m.present() && m.is(t) {
				p.supports[t.Name] = seenSupport{m.slave().Support, c.now}
				break
			}
		}
	}
}

// overheadWait is how long frameworks may take to notice a slave and start their tasks on it.
const overheadWait = 15 * time.Second

// learnOverhead notes the most that tasks which run on every slave take of one of the pool's machines.
// A new or busy machine may not have got them yet, so only one that has been idle for
// overheadWait shows that there are none.
func (c *Core) learnOverhead(p *group) {
	var most resource.Resources
	settled := false
	for _, m := range p.machines {
		s := m.slave()
		if m.Phase != running || !s.Present || s.Inactive {
			continue
		}
		if len(most) == 0 || worth(s.Overhead.Quantities()) > worth(most.Quantities()) {
			most = s.Overhead
		}
		if !m.idleSince.IsZero() && c.now.Sub(m.idleSince) >= overheadWait {
			settled = true
		}
	}
	if settled || len(most) > 0 {
		p.overhead = most
		p.overheadKnown = true
	}
}

// leaveRoom sets aside, in each type of a pool, room for the tasks that run on every slave. The amount
// is an estimate, so none is set aside while that would leave a demand without any type.
func (s *search) leaveRoom(p *group, options []*option) {
	overhead := s.c.survey.Overhead
	if p.overheadKnown {
		overhead = p.overhead
	}
	if len(overhead) == 0 {
		return
	}
	defer s.trial.Undo(s.trial.Mark())
	var whole, reduced []int
	for _, o := range options {
		whole = append(whole, s.imagine(o))
		o.overhead = overhead
		reduced = append(reduced, s.imagine(o))
	}
	for d := range s.demands {
		holds := func(slave int) bool { return s.trial.Holds(d, slave) }
		if p.serves(s.demands[d].Role) && !slices.ContainsFunc(reduced, holds) && slices.ContainsFunc(whole, holds) {
			for _, o := range options {
				o.overhead = nil
			}
			return
		}
	}
}

// Prospects returns the slaves that pools may yet add for a role's work, or for any if role is empty.
func (c *Core) Prospects(role string) (list []Prospect) {
	for _, p := range c.pools {
		if p.Deleting || role != "" && !p.serves(role) {
			continue
		}
		for _, t := range p.def.Types {
			most := p.def.Max
			if limit := p.def.MaxCostPerHour; limit > 0 {
				most = int(min(float64(most), (limit+rounding)/t.Price))
			}
			count := most
			for _, m := range p.machines {
				if m.Type == t.Name && m.Phase == running {
					count--
				}
			}
			slave := p.template(t)
			slave.Hostname = p.def.Name + "-" + t.Name
			list = append(list, Prospect{Slave: slave, Count: max(count, 0), Max: most})
		}
	}
	return list
}

// A Prospect is the slave of one type, and how many more there can be if its pool adds no other type.
type Prospect struct {
	Slave offer.Slave
	Count int
	Max   int // including those that exist; zero if the pool's limits rule the type out
}
