package chronos

import (
	"slices"
	"time"

	"github.com/meros-project/meros/internal/testutil/cronjudge"
)

// planFaults lets random halves not hear each other, or processes die, one after the other, until everything is healed.
func (w *world) planFaults() {
	for at := w.between(30*time.Second, 2*time.Minute); at < healed-10*time.Second; at += w.between(5*time.Second, 90*time.Second) {
		until := min(at+w.between(time.Second, 2*time.Minute), healed)
		switch w.rng.IntN(6) {
		case 0, 1:
			w.at(at, func() { w.part(until) })
		case 2:
			w.at(at, func() { w.killMasters(until) })
		case 3:
			w.at(at, func() { w.killSlaves(until) })
		case 4:
			w.at(at, func() { w.strikeChronos(until) })
		case 5:
			w.at(at, func() { w.drainSlave(until) })
		}
		at = until
	}
}

// fault writes down what is broken from now on.
func (w *world) fault(kind cronjudge.FaultKind, until time.Duration, nodes ...string) {
	w.history.Faults = append(w.history.Faults, cronjudge.Fault{Kind: kind, From: w.now(), To: until, Nodes: nodes,
		Spared: kind == cronjudge.Parted && w.spares(nodes)})
}

// spares reports whether a partition leaves the leading master with a quorum and with every instance
// that believes it leads, long enough after the last fault for those beliefs to be current.
func (w *world) spares(half []string) bool {
	leader := w.cluster.Leader()
	withLeader := func(node string) bool { return slices.Contains(half, node) == slices.Contains(half, leader) }
	quorum, leading := 0, 0
	for _, m := range w.history.Masters {
		if withLeader(m) {
			quorum++
		}
	}
	for _, i := range w.crons {
		if i.alive && i.Leading() {
			if !withLeader(i.f.Node()) {
				return false
			}
			leading++
		}
	}
	recent := slices.ContainsFunc(w.history.Faults, func(f cronjudge.Fault) bool { return w.now()-f.To < 10*time.Second })
	return leader != "" && 2*quorum > masters && leading > 0 && !recent
}

func (w *world) part(until time.Duration) {
	var half []string
	for _, nodes := range [][]string{w.history.Masters, w.history.Slaves, w.history.Instances} {
		for _, n := range nodes {
			if w.rng.IntN(2) == 0 {
				half = append(half, n)
			}
		}
	}
	w.fault(cronjudge.Parted, until, half...)
	w.cluster.Part(until-w.now(), half...)
}

func (w *world) killMasters(until time.Duration) {
	for i, name := range w.history.Masters {
		if w.rng.IntN(2) == 0 {
			w.fault(cronjudge.Down, until, name)
			w.cluster.KillMaster(i, until-w.now())
		}
	}
}

func (w *world) killSlaves(until time.Duration) {
	for i, name := range w.history.Slaves {
		if w.rng.IntN(2) == 0 {
			w.fault(cronjudge.Down, until, name)
			w.cluster.CrashSlave(i, until-w.now())
		}
	}
}

// drainSlave has an operator end what runs on a slave, which is down for the cron until it takes part again.
func (w *world) drainSlave(until time.Duration) {
	i := w.rng.IntN(len(w.history.Slaves))
	w.fault(cronjudge.Down, until, w.history.Slaves[i])
	w.cluster.DrainSlave(i, until-w.now())
}

// strikeChronos kills the cron, or does worse to one that has another to stand by for it.
func (w *world) strikeChronos(until time.Duration) {
	if len(w.crons) == 1 {
		w.kill(w.crons[0], until)
		return
	}
	leads := w.cron()
	if leads == nil {
		leads = w.crons[w.rng.IntN(2)]
	}
	node := leads.f.Node()
	switch w.rng.IntN(6) {
	case 0, 1, 2:
		w.kill(leads, until)
		w.vacant(node)
	case 3:
		for _, i := range w.crons {
			w.kill(i, until)
		}
	case 4: // nobody can tell that from a cut
		w.fault(cronjudge.Parted, until, node)
		leads.f.Pause(until - w.now())
	case 5:
		w.fault(cronjudge.Parted, until, node)
		w.cluster.Part(until-w.now(), node)
	}
}

// kill kills a process of the cron, which is started again later.
func (w *world) kill(i *instance, until time.Duration) {
	w.fault(cronjudge.Down, until, i.f.Node())
	i.alive = false
	i.f.Kill()
	w.lose(i)
	w.at(until, func() { w.restart(i) })
}

// vacant writes down how long nobody leads after the death of the instance that did.
func (w *world) vacant(node string) {
	from := w.now()
	var look func()
	look = func() {
		switch {
		case slices.ContainsFunc(w.crons, func(i *instance) bool { return i.alive && i.Leading() }):
			w.history.Vacant = append(w.history.Vacant, cronjudge.Vacancy{From: from, To: w.now(), After: node})
		case w.now()-from < time.Minute:
			w.at(w.now()+100*time.Millisecond, look)
		default:
			w.history.Vacant = append(w.history.Vacant, cronjudge.Vacancy{From: from, To: cronjudge.Never, After: node})
		}
	}
	look()
}
