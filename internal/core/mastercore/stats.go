package mastercore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// counters are this reign's totals for metrics. No decision depends on them.
type counters struct {
	ended                         [offer.Unknown + 1]uint64      // tasks, by their last state
	accepted, declined, rescinded uint64                         // offers
	messages                      [message.KindSubscribed]uint64 // received from slaves and frameworks, by kind
	allocations                   uint64
	grants, served, preempted     uint64
	evictions                     uint64  // of borrowers
	waited                        float64 // seconds, of the demands that were served
}

// Allocations counts how often the allocator has decided in this reign. It is called where Step is
// called.
func (c *Core) Allocations() uint64 { return c.counts.allocations }

// Figures are the metrics of a View.
type Figures struct {
	Summary
	Slaves      map[SlaveState]int // the number of known slaves in each state; zeros are omitted
	Deactivated int                // the number of connected slaves that take no part in offers
	Connected   int                // the number of connected frameworks; Summary.Away counts the others
	Problems    map[string]int     // the number of problems that connected frameworks report, by kind

	Tasks  [offer.Unknown + 1]int    // the number of live tasks, by the state that their slaves know, or Unreachable
	Untold int                       // tasks that have ended, and whose frameworks have not acknowledged it
	Ended  [offer.Unknown + 1]uint64 // tasks that were over in this reign, by their last state; those that were refused included

	// Offers of this reign. Offers recovered from a disconnected framework count only in Made.
	Made, Accepted, Declined, Rescinded uint64

	// Messages counts what slaves and frameworks have sent in this reign, by kind.
	Messages [message.KindSubscribed]uint64

	// Demands counts those that are declared now, and WaitingUnits their units that are not granted.
	Demands, WaitingUnits int
	// Of this reign: offers made for demands, demands accepted in full, and tasks preempted.
	Grants, DemandsServed, Preemptions uint64
	// DemandWaitSeconds sums, over the demands served, the time from their declaration at this master.
	DemandWaitSeconds float64

	// Of the slaves that have registered in this reign and are not unreachable. What is shared by
	// several tasks counts as used by each.
	Total, Used, Offered resource.Quantities
	// Lending has the loans, which those three leave out. Its evictions are those of this reign.
	Lending Lending
}

// Figures computes the view's metrics. It scans the task records in memory order.
func (v *viewData) Figures() Figures {
	t := &v.counts.counters
	f := Figures{Summary: v.Summary(), Slaves: map[SlaveState]int{}, Problems: map[string]int{}, Ended: t.ended, Messages: t.messages,
		Made: v.madeOffers, Accepted: t.accepted, Declined: t.declined, Rescinded: t.rescinded,
		Demands: v.queue.Len(), WaitingUnits: v.waitingUnits, Grants: t.grants, DemandsServed: t.served, Preemptions: t.preempted, DemandWaitSeconds: t.waited}
	for _, s := range v.slaves.all() {
		if s.state == slaveAbsent || s.info.ID == "" {
			continue
		}
		f.Slaves[s.viewState()]++
		if s.state != slaveRegistered {
			continue
		}
		if s.conn != 0 && s.withheld() {
			f.Deactivated++
		}
		f.Total = f.Total.Add(s.info.Resources.Quantities())
		f.Lending.add(v.lendingOf(s))
		for i := range s.executors {
			f.Used = f.Used.Add(s.executors[i].resources.Quantities())
		}
		for i := range s.orphans {
			f.Used = f.Used.Add(s.firm(s.orphans[i].resources).Quantities())
		}
	}
	for _, o := range v.frameworks.all() {
		if o.state == frameworkLive && o.conn != 0 {
			f.Connected++
			for _, p := range o.problems {
				f.Problems[p.Kind]++
			}
		}
	}
	f.Lending.Evicted = t.evictions
	v.addTasks(&f)
	v.offers.Scan(func(_ uint64, o *outstanding) bool {
		f.Offered = f.Offered.Add(v.slaves.get(o.slave).firm(o.resources).Quantities())
		return true
	})
	return f
}

func (v *viewData) addTasks(f *Figures) {
	var holders []int64 // by what they hold: most tasks are like others
	for _, page := range v.tasks.dir {
		if page == nil {
			continue
		}
		for i := range page.items {
			t := &page.items[i]
			switch {
			case !t.has(taskLive):
				continue
			case t.latest.Terminal():
				f.Untold++
			default:
				f.Tasks[t.latest]++
			}
			if t.has(taskHolds) && t.has(taskBorrows) {
				f.Used = f.Used.Add(resourcesAt(&v.resources, t.resources).NonRevocable().Quantities())
			} else if t.has(taskHolds) {
				for int(t.resources) >= len(holders) {
					holders = append(holders, 0)
				}
				holders[t.resources]++
			}
		}
	}
	for handle, n := range holders {
		if n > 0 {
			f.Used = f.Used.Add(resourcesAt(&v.resources, uint32(handle)).Quantities().Scale(n))
		}
	}
}
