package poolcore

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/meros-project/meros/offer/resource"
)

// A pool without an idle time has spare machines, so that less work waits for a boot. The benchmark
// pool/trace measures what these constants cost and save.
const (
	// The n-th idle machine stays for longestIdle/n, because the chance that the next work needs n
	// machines falls about so.
	longestIdle, shortestIdle = 45 * time.Minute, 2 * time.Minute
	// Work counts as a stream once it has arrived in streamSurveys surveys, over streamSpan. A batch
	// that is submitted at once thus gets only the machines that it needs.
	streamSurveys, streamSpan = 3, 3 * time.Second
	// bootingPerTask bounds what a wrong forecast costs, in machines for each task that waits for one.
	bootingPerTask = 2
)

// idleMachines returns the machines that idleness may remove, those that have been idle for longest first.
func (p *group) idleMachines() []*machine {
	idle := slices.DeleteFunc(slices.Clone(p.machines), func(m *machine) bool { return m.Phase != running || m.idleSince.IsZero() || m.reserved() })
	slices.SortStableFunc(idle, func(a, b *machine) int { return a.idleSince.Compare(b.idleSince) })
	return idle
}

// idleTime returns how long the n-th idle machine stays, counting from the one that became idle last.
func (p *group) idleTime(n int) time.Duration {
	if p.atLimit { // a spare machine may be in the way of one of another type
		return cmp.Or(p.def.IdleTime, shortestIdle)
	}
	return cmp.Or(p.def.IdleTime, max(longestIdle/time.Duration(n), shortestIdle))
}

// backlog is the work, other than gangs, that a search has placed on a pool's new machines.
type backlog struct {
	tasks int
	load  float64 // in machines
	last  *option // the type of the last of these machines
}

func (b *backlog) add(o *option, tasks int, taken resource.Quantities) {
	size, share := o.template.Resources.Quantities(), 0.0
	for _, q := range taken {
		share = max(share, float64(q.Amount)/float64(max(size.Get(q.Name), 1)))
	}
	b.tasks, b.load, b.last = b.tasks+tasks, b.load+share, o
}

// stream is how a pool's backlog has grown within the last boot time.
type stream struct {
	backlog
	arrivals []arrival
}

type arrival struct {
	at   time.Time
	load float64
}

// forecast records a survey's backlog. If that has just grown as part of a stream, it returns the load
// that would arrive during a boot at the same rate; otherwise 0.
func (st *stream) forecast(now time.Time, b backlog, boot time.Duration) (load float64) {
	was := st.backlog
	st.backlog = b
	st.arrivals = slices.DeleteFunc(st.arrivals, func(a arrival) bool { return b.tasks == 0 || now.Sub(a.at) > boot })
	if b.tasks <= was.tasks || b.load <= was.load {
		return 0
	}
	st.arrivals = append(st.arrivals, arrival{now, b.load - was.load})
	span := now.Sub(st.arrivals[0].at)
	if len(st.arrivals) < streamSurveys || span < streamSpan {
		return 0
	}
	for _, a := range st.arrivals[1:] {
		load += a.load
	}
	return load * boot.Seconds() / span.Seconds()
}

// orderAhead adds machines for the rest of a stream.
func (s *search) orderAhead(b *budget) {
	more := b.p.stream.forecast(s.c.now, b.backlog, b.p.bootTime())
	if more == 0 || b.p.def.IdleTime != 0 {
		return
	}
	for b.booting < min(bootingPerTask*b.tasks, int(math.Ceil(b.load+more))) && s.obstacle(b.last) == "" {
		s.order(order{options: []*option{b.last}, reason: "ahead of work that keeps arriving"})
	}
}
