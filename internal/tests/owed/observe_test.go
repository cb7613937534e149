package owed

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// An event is a line of a world's log.
type event struct {
	at   time.Duration
	text string
}

// observed is what a run remembers of its leaders' effects.
type observed struct {
	seen         map[offer.TaskID]*history
	credits      map[creditKey]*credit
	preempted    map[int]int // tasks, by work
	slaveNumbers map[offer.SlaveID]int
	lastKill     time.Duration           // of a task whose role may preempt in turn
	lastServed   [maxRoles]time.Duration // the last start or preemption, by top-level role
	version      int                     // grows with every event
	// situations counts how often a preemption has led to the same tasks since the last change.
	situations map[string]int
}

// The master takes a role's next tasks of the same size for the attempts that follow its victims.
type creditKey struct {
	role string
	size vec
}

type credit struct {
	tasks int
	lost  time.Duration // the most that one of them has lost
	causes
}

// causes are the roles that have pushed some victims' role below its guarantee, and those that have
// answered such a push with them.
type causes struct{ harmedBy, answeredBy roleSet }

// waitingVictims returns the causes of those victims of a role that have not started again.
func (r *run) waitingVictims(role int) (all causes) {
	for key, c := range r.credits {
		if key.role != r.names[role] {
			continue
		}
		for other := range r.names {
			all.harmedBy[other] = all.harmedBy[other] || c.harmedBy[other]
			all.answeredBy[other] = all.answeredBy[other] || c.answeredBy[other]
		}
	}
	return all
}

func newObserved() observed {
	return observed{seen: map[offer.TaskID]*history{}, credits: map[creditKey]*credit{}, situations: map[string]int{},
		preempted: map[int]int{}, slaveNumbers: map[offer.SlaveID]int{}}
}

func (r *run) creditOf(work int) *credit {
	k := &r.w.work[work]
	key := creditKey{k.role, k.size}
	if r.w.licenses {
		key.size[scarce] = 0
	}
	if r.credits[key] == nil {
		r.credits[key] = &credit{}
	}
	return r.credits[key]
}

func (r *run) note(format string, args ...any) {
	r.version++
	r.log = append(r.log, event{r.clock(), fmt.Sprintf(format, args...)})
}

// noteChange records an event that the master has not caused.
func (r *run) noteChange(format string, args ...any) {
	r.note(format, args...)
	r.lastChange = r.clock()
	clear(r.situations)
}

// A witness sees the effects of one leader.
type witness struct {
	r    *run
	core *mastercore.Core
}

// witness is called for each new leader, which knows of no truce and no protection.
func (r *run) witness(_ time.Time, core *mastercore.Core) sim.Witness {
	clear(r.truces[:])
	clear(r.credits)
	r.tally[excuseFailover] += len(r.heldSince)
	clear(r.heldSince)
	for i := range r.waits {
		if w := &r.waits[i]; w.held+w.budgeted > 0 {
			r.tally[excuseFailover]++
			w.held = 0
			w.budgeted = 0
		}
	}
	for _, h := range r.seen {
		h.lost = 0
	}
	return witness{r, core}
}

func (witness) Event(_ time.Time, ev mastercore.Event, _ []mastercore.Effect) mastercore.Event {
	return ev
}

func (witness) Settled() {}

func (x witness) Effects(effects []mastercore.Effect) {
	var kills []mastercore.Note
	for _, e := range effects {
		switch e := e.(type) {
		case mastercore.Send:
			if m, ok := e.Message.(*message.Launch); ok {
				x.r.noteLaunch(x.core.Look(), m)
			}
		case mastercore.Note:
			if e.Event == "task preempted" {
				kills = append(kills, e)
			}
		}
	}

	for len(kills) > 0 { // the kills of one preemption are adjacent, and have the same text
		n := 1
		for n < len(kills) && kills[n].Text == kills[0].Text {
			n++
		}
		x.r.notePreemption(x.core.Look(), kills[:n])
		kills = kills[n:]
	}
}

func (r *run) noteLaunch(view *mastercore.View, m *message.Launch) {
	for i := range m.Tasks {
		t := &m.Tasks[i]
		work := workOf(string(t.ID))
		h := &history{launched: r.clock()}
		if c := r.creditOf(work); c.tasks > 0 {
			c.tasks--
			h.lost = c.lost
			if c.tasks == 0 {
				c.causes = causes{}
			}
		}
		r.seen[t.ID] = h
		r.waits[work] = wait{}
		r.lastServed[r.topOf(r.roleOf[work])] = r.clock()

		s, _ := view.Slave(t.SlaveID)
		r.note("%s starts on %s", t.ID, s.Hostname)
	}

	if slices.ContainsFunc(r.waits, func(w wait) bool { return w.held > 0 }) {
		r.read(view)
		r.noteLostRoom()
	}
}

func (r *run) notePreemption(view *mastercore.View, kills []mastercore.Note) {
	r.read(view)
	chosen := func(t *task) bool {
		return !t.killed && slices.ContainsFunc(kills, func(n mastercore.Note) bool { return n.Task == t.id })
	}
	victims := r.victims(chosen)
	r.note("%s are %s", describeVictims(victims), kills[0].Text)
	p, ok := r.parsePreemption(kills[0].Text, victims)
	if !ok {
		r.fail("kill", "cannot tell the demand and the claim from %q", kills[0].Text)
		return
	}
	r.checkKill(view, p)

	r.notePreemptedShortfalls()
	r.noteLostRoom()

	by := r.roleOf[p.work]
	r.lastServed[r.topOf(by)] = r.now
	for _, v := range victims {
		if from := r.roleOf[v.work]; from != by {
			r.truces[from][by] = r.now + truce
			if r.preempts(from) {
				r.lastKill = r.now
			}
		}
		for _, t := range v.tasks {
			c := r.creditOf(t.work)
			c.tasks++
			r.preempted[t.work]++
			c.lost = max(c.lost, t.lost+r.now-t.launched+time.Second)
			t.killed, t.killedAt = true, r.now
			*r.seen[t.id] = t.history
			r.tally[kill(p.ground)]++
		}
	}
	r.noteCauses(p)
	r.checkEnd(p)
}

// noteCauses records whose guarantees a preemption breaks into, and whom it answers.
func (r *run) noteCauses(p *preemption) {
	by, left := r.roleOf[p.work], r.booksOf(staying)
	before, earlier := left, r.waitingVictims(by)
	for _, v := range p.victims {
		for _, t := range v.tasks {
			r.enter(&before, t, allKinds, 1)
		}
	}

	for _, v := range p.victims {
		c, from := r.creditOf(v.work), r.roleOf[v.work]
		if from == by {
			c.causes = earlier
			continue
		}

		c.answeredBy[by] = c.answeredBy[by] || earlier.harmedBy[from]
		for role := range r.lineage(from) {
			had := before.consumed[role]
			harmless := r.within(p.role, role) || mayLose(r.quotas[role].guarantee, had, had, had.plus(left.consumed[role], -1), false)
			c.harmedBy[by] = c.harmedBy[by] || !harmless
		}
	}
}

// read takes the quotas and the tasks from a leader's view.
func (r *run) read(view *mastercore.View) {
	r.now = r.clock()
	for q := range view.Roles() {
		if i := r.number(q.Role); i > root {
			r.quotas[i] = role{weight: int(q.Weight.Float()), guarantee: r.w.vecOf(q.Guarantee), limit: r.w.vecOf(q.Limit), mode: q.Preempt}
		}
	}

	if len(r.slaveNumbers) < len(r.w.slaves) {
		for s := range view.Slaves() {
			r.slaveNumbers[s.ID] = slaveNumber(s.Hostname)
		}
	}

	r.tasks = r.tasks[:0]
	for work := range r.waiting {
		r.waiting[work] = 0
		if r.submitted[work] {
			r.waiting[work] = r.w.work[work].count - r.ended[work]
		}
	}
	for t := range view.Tasks() {
		h := r.seen[t.ID]
		if t.Latest.Terminal() || h == nil {
			continue
		}
		work := workOf(string(t.ID))
		if h.killed && r.now > h.killedAt+r.w.work[work].killGrace()+patience { // the kill was lost with its leader
			h.killed = false
		}
		r.waiting[work]--
		r.tasks = append(r.tasks, task{id: t.ID, work: work, slave: r.slaveNumbers[t.Slave], serving: t.Latest == offer.Running,
			reserved: int((t.Resources.CPUs() - t.Resources.Unreserved().CPUs()).Float()), history: *h})
	}
	for work, k := range r.w.work {
		if r.waiting[work] < k.units() {
			r.waiting[work] = 0
		}
	}
}

func slaveNumber(hostname string) int {
	n, err := strconv.Atoi(strings.TrimPrefix(hostname, "s"))
	if err != nil {
		panic(err)
	}
	return n - 1
}

func (w *world) vecOf(q resource.Quantities) (v vec) {
	for k, name := range w.resourceNames() {
		v[k] = int(q.Get(name).Float())
	}
	v[mem] /= megabytes
	return v
}

// report returns the end of the log, and what the cluster looked like at last.
func (r *run) report() string {
	const mostEvents, mostDemands = 40, 12
	var b strings.Builder
	for _, e := range r.log[max(0, len(r.log)-mostEvents):] {
		fmt.Fprintf(&b, "%9.2fs  %s\n", e.at.Seconds(), e.text)
	}
	view := r.cluster.Leading()
	if view == nil {
		return b.String()
	}

	r.read(view)
	books := r.booksOf(anyTask)
	for i := range r.w.slaves {
		on := r.victims(func(t *task) bool { return t.slave == i })
		fmt.Fprintf(&b, "s%d runs %s and has [%v] free\n", i+1, describeVictims(on), books.free[i])
	}
	queue := view.Queue()
	for _, q := range queue[:min(len(queue), mostDemands)] {
		fmt.Fprintf(&b, "%s in %s %s\n", q.ID, q.Role, q.Message)
	}
	return b.String()
}
