package cronjudge

import (
	"slices"
	"time"
)

// A stretch is a time in which nothing begins or ends to be broken.
type stretch struct {
	from, to time.Duration
	main     map[string]bool // the nodes that hear each other and more than half of the masters; empty if nobody can work
}

// health knows when the cluster was well.
type health struct {
	stretches []stretch
	faults    []Fault
	healed    time.Duration // the end of the last fault
	slaves    []string
	notice    time.Duration // that it takes to find out that somebody is not heard any more
	resume    time.Duration // that it takes to come back
}

// newHealth looks at a history whose nodes may need a while to notice that they do not hear each other.
func newHealth(h *History, notice, resume time.Duration) *health {
	x := &health{faults: h.Faults, slaves: h.Slaves, notice: notice, resume: resume}
	edges := []time.Duration{0, h.Until}
	for _, f := range h.Faults {
		edges = append(edges, min(f.From, h.Until), min(f.To, h.Until))
		if f.Kind == Parted && notice > 0 {
			edges = append(edges, min(f.From+notice, f.To, h.Until))
		}
		x.healed = max(x.healed, f.To)
	}
	slices.Sort(edges)
	edges = slices.Compact(edges)
	for i := range edges[1:] {
		x.stretches = append(x.stretches, stretch{from: edges[i], to: edges[i+1], main: h.main(edges[i], notice)})
	}
	return x
}

// stalled is the history with a fault for each time in which the machine itself stood still.
func (h *History) stalled(after time.Duration) *History {
	out := *h
	for _, p := range h.Paces {
		if p.Began-p.Due > after {
			out.Faults = append(slices.Clip(out.Faults), Fault{Kind: Shaky, From: p.Due, To: p.Began})
		}
	}
	return &out
}

// main are the nodes that can work together from a moment on.
func (h *History) main(at, notice time.Duration) map[string]bool {
	var parted [][]string
	down := map[string]bool{}
	for _, f := range h.Faults {
		if f.From > at || f.To <= at {
			continue
		}
		switch f.Kind {
		case Shaky, Restored:
			return nil
		case Parted:
			if at < f.From+notice && !f.Spared {
				return nil
			}
			parted = append(parted, f.Nodes)
		case Down:
			for _, n := range f.Nodes {
				down[n] = true
			}
		}
	}
	hears := func(a, b string) bool {
		return !down[b] && !slices.ContainsFunc(parted, func(side []string) bool { return slices.Contains(side, a) != slices.Contains(side, b) })
	}
	for _, m := range h.Masters {
		if down[m] {
			continue
		}
		count := func(nodes []string) (n int) {
			for _, x := range nodes {
				if hears(m, x) {
					n++
				}
			}
			return n
		}
		if 2*count(h.Masters) <= len(h.Masters) || count(h.Slaves) == 0 || count(h.Instances) == 0 {
			continue
		}
		main := map[string]bool{}
		for _, x := range slices.Concat(h.Masters, h.Slaves, h.Instances) {
			if hears(m, x) {
				main[x] = true
			}
		}
		return main
	}
	return nil
}

// well is the first moment not before from at which the cluster has been well for so long since from, and since everybody has come back after
// the last thing that began or ended to be broken; with one slave among those that can work, if one is named. It is Never if there was none.
func (x *health) well(from, long time.Duration, slave string) time.Duration {
	for i, s := range x.stretches {
		begin := max(from, s.from)
		if i > 0 {
			begin = max(begin, s.from+x.resume-long)
		}
		if begin+long <= s.to && len(s.main) > 0 && (slave == "" || s.main[slave]) {
			return begin + long
		}
	}
	return Never
}

// struck reports whether a slave that something was sent to between two moments may not have got it, and nobody may have noticed.
func (x *health) struck(from, to time.Duration) bool {
	return slices.ContainsFunc(x.faults, func(f Fault) bool {
		if f.Kind == Down {
			return f.From <= to && f.From >= from-x.resume && slices.ContainsFunc(f.Nodes, func(n string) bool { return slices.Contains(x.slaves, n) })
		}
		if f.Kind == Shaky {
			return f.From <= to && f.To >= from
		}
		return f.From <= to && min(f.To, f.From+max(x.notice, x.resume)) >= from && !(f.Spared && x.allSlavesAt(f.From))
	})
}

// allSlavesAt reports whether every slave can work at a moment.
func (x *health) allSlavesAt(at time.Duration) bool {
	return slices.ContainsFunc(x.stretches, func(s stretch) bool {
		return s.from <= at && at < s.to && !slices.ContainsFunc(x.slaves, func(n string) bool { return !s.main[n] })
	})
}

// stray is the last moment between two at which something may have been sent to a slave and not have arrived; zero if there is none.
func (x *health) stray(from, to time.Duration) (at time.Duration) {
	for _, f := range x.faults {
		last := f.To
		switch f.Kind {
		case Down:
			last = min(f.To, f.From+x.resume)
		case Parted:
			last = min(f.To, f.From+max(x.notice, x.resume))
		}
		if f.From <= to && last >= from {
			at = max(at, min(last, to))
		}
	}
	return at
}

// noticed is when everybody has noticed the partitions in which something that was sent between two moments may not have arrived. Zero if there were none.
func (x *health) noticed(from, to time.Duration) (at time.Duration) {
	for _, f := range x.faults {
		if f.Kind == Parted && f.From <= to && min(f.To, f.From+x.notice) >= from {
			at = max(at, min(f.To, f.From+x.notice))
		}
	}
	return at
}

// sound reports whether nothing but the death of the instance that led can have kept another one from taking over within a time.
func (x *health) sound(v Vacancy, within time.Duration) bool {
	return !slices.ContainsFunc(x.faults, func(f Fault) bool {
		itself := f.Kind == Down && f.From == v.From && len(f.Nodes) == 1 && f.Nodes[0] == v.After
		return !itself && f.From <= v.From+within && f.To >= v.From-x.resume
	})
}

// broken reports whether anything was between two moments.
func (x *health) broken(from, to time.Duration) bool {
	return slices.ContainsFunc(x.faults, func(f Fault) bool { return f.From <= to && f.To >= from })
}
