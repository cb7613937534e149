package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A change is a definition that was asked for and is not written yet.
type change struct {
	id    uint64
	name  string
	def   *Job // nil: the job is removed
	sent  time.Time
	at    int64 // when it was written
	since int64 // for a new job: until then another one of its name may have run the same targets
	once  int64 // the time of a run that makes up for a schedule that is wholly in the past; zero: none

	before       State  // of the job, before targets were given up for the change,
	given, until uint64 // in rows with the numbers from given on, before until
}

// An item is a job's place among what is to be written.
type item struct {
	job *job
	seq uint64
}

// An entry is what one job has in a commit.
type entry struct {
	item
	rows  []Row
	trims bool // as in pending
	cut   uint64
	gone  []int64
	with  []*job
	runs  []*run
}

// An effect that waits until what was to be written before it is written.
type held struct {
	need   uint64
	effect Effect
}

// A log is what is to be written. Jobs are written in the order in which they changed, each with all that has changed of it, so that a run
// and the schedule that has moved on are never apart.
type log struct {
	queue          []item
	added, written uint64 // the last one queued, and the last one before which all are written
	held           []held
	changes        []change
	alone          int // so many changes go one by one, because they were refused together

	busy    bool // a commit is on its way
	entries []entry
	writing []change
	other   bool  // it is the turn of changes
	again   int64 // when the next commit may be tried; zero: at once
	most    int   // records of the next one, after one was refused that may have been too large; zero: Config.MaxCommit
}

// dirty has a job written.
func (c *Core) dirty(j *job) {
	if j.queued == 0 {
		c.store.added++
		j.queued = c.store.added
		c.store.queue = append(c.store.queue, item{j, c.store.added})
	}
	c.touch(j)
}

// change has a run written, if it has a record of its own.
func (c *Core) change(r *run) {
	if !r.fresh {
		r.dirty = true
		c.dirty(r.job)
	}
}

// after has an effect follow when everything that was changed until now is written.
func (c *Core) after(e Effect) {
	l := &c.store
	if l.written == l.added {
		if a, is := e.(Answer); is {
			a.Recalled = true
			e = a
		}
		c.effect(e)
		return
	}
	l.held = append(l.held, held{l.added, e})
}

// write begins the next commit, if there is something to write and none is on its way.
func (c *Core) write() {
	l := &c.store
	if l.busy || l.again > c.ms {
		return
	}
	l.again = 0
	if l.other || len(l.queue) == 0 {
		c.writeChanges()
	}
	if !l.busy && len(l.queue) > 0 {
		c.writeJobs()
	}
	if !l.busy && len(l.changes) > 0 {
		c.writeChanges()
	}
}

func (c *Core) writeJobs() {
	l := &c.store
	var writes []Write
	n := 0
	for ; n < len(l.queue) && (len(writes) < c.most() || !l.queue[n].waits()); n++ {
		writes = c.writeJob(l.queue[n], writes)
	}
	if l.queue = l.queue[n:]; len(l.queue) == 0 {
		l.queue = nil
	}
	if len(writes) == 0 { // of jobs that were deleted meanwhile: no store takes an empty commit
		c.committed(Committed{Tight: c.maxRows < c.cfg.MaxRows})
		return
	}
	l.busy, l.other = true, true
	c.effect(Commit{Writes: writes})
}

// most is about how many records a commit has now.
func (c *Core) most() int {
	if c.store.most > 0 {
		return c.store.most
	}
	return c.cfg.MaxCommit
}

// waits reports whether a job was not written before its turn.
func (i item) waits() bool { return i.job.queued == i.seq }

// writeJob writes what has changed of a job, and the jobs that belong to it, as far as a commit can hold them.
func (c *Core) writeJob(i item, writes []Write) []Write {
	if !i.waits() {
		return writes
	}
	j := i.job
	e := entry{item: i}
	name := j.def.Name
	j.queued = 0
	if p := j.pend; p != nil {
		e.rows, e.trims, e.cut, e.gone, e.with = p.rows, p.trims, p.cut, p.gone, p.with
		if p.rows, p.trims, p.cut, p.gone, p.with = nil, false, 0, nil, nil; len(p.waiters) == 0 {
			j.pend = nil
		}
	}
	if !j.removed {
		state := j.state
		writes = append(writes, Write{Job: name, State: &state})
		writes = c.writeRows(&e, writes)
	}
	for _, due := range e.gone {
		writes = append(writes, Write{Job: name, Gone: GoneRun, Due: due})
	}
	for _, r := range j.runs {
		if r.dirty {
			r.dirty, r.stored = false, true
			e.runs = append(e.runs, r)
			record := r.Run
			writes = append(writes, Write{Job: name, Run: &record})
		}
	}
	c.store.entries = append(c.store.entries, e)
	for _, k := range e.with {
		if k.queued != 0 && len(writes) < 2*c.cfg.MaxCommit {
			writes = c.writeJob(item{k, k.queued}, writes)
		}
	}
	return writes
}

// writeChanges writes definitions that have nothing to do with each other, as many as there are.
func (c *Core) writeChanges() {
	l := &c.store
	var writes []Write
	names := map[string]bool{}
	n := 0
	for ; n < len(l.changes) && len(writes) < c.cfg.MaxCommit; n++ {
		ch := l.changes[n]
		j := c.jobs[ch.name]
		related := ch.def != nil && len(ch.def.Parents) > 0 || j != nil && len(j.def.Parents)+len(j.children) > 0
		if len(l.writing) > 0 && (related || names[ch.name] || l.alone > 0) {
			break
		}
		if r := c.allowed(&ch); r != nil {
			l.alone = max(l.alone-1, 0)
			c.refuse(ch.id, r)
			continue
		}
		ch.at, ch.since = c.ms, min(ch.sent.UnixMilli()-1, max(c.deleted[ch.name], c.forgot))
		names[ch.name] = true
		if ch.def != nil && j != nil && !j.removed {
			c.settle(j, &ch)
		}
		if ch.def != nil && j != nil && j.queued != 0 { // what has moved its schedule on goes with it
			writes = slices.DeleteFunc(c.writeJob(item{j, j.queued}, writes), func(w Write) bool { return w.State != nil && w.Job == ch.name })
		}
		writes = c.changeWrites(&ch, j, writes)
		l.writing = append(l.writing, ch)
		if j != nil {
			c.freeze(j)
		}
		if related {
			n++
			break
		}
	}
	if l.changes = l.changes[n:]; len(l.changes) == 0 {
		l.changes = nil
	}
	if slices.ContainsFunc(l.writing, func(ch change) bool { return ch.def == nil }) {
		writes = append(writes, Write{Deleted: c.ms})
	}
	if len(l.writing) > 0 {
		l.busy, l.other = true, false
		c.effect(Commit{Writes: writes, Reserve: c.reserveFor(l.writing)})
	}
}

// reserveFor returns Commit.Reserve for some changes. Deleting or disabling a job must work in a
// full store.
func (c *Core) reserveFor(changes []change) int {
	const disabling = len(`"disabled":true,`)
	jobs, grows := c.live, false
	for _, ch := range changes {
		switch j := c.jobs[ch.name]; {
		case ch.def == nil:
		case j == nil || j.removed:
			jobs, grows = jobs+1, true
		case ch.def.Disabled && !j.def.Disabled:
			grows = grows || len(ch.def.Spec) > len(j.def.Spec)+disabling
		default:
			grows = grows || len(ch.def.Spec) > len(j.def.Spec)
		}
	}
	if !grows {
		return 0
	}
	return jobs
}

// freeze keeps runs of the present definition from starting while another one is written.
func (c *Core) freeze(j *job) {
	j.frozen = true
	c.recall(j)
}

// settle gives the target that is being looked after a record of its own, which the next definition decides about: also if this process dies with the
// change. Those that the next one will not look for, and whose time is over, are written down as missed: nothing could be written before, or another one
// was stuck.
func (c *Core) settle(j *job, ch *change) {
	ch.given, ch.until = 0, 0
	for _, r := range j.runs {
		if r.fresh {
			r.fresh = false
			j.state.Used = max(j.state.Used, r.Due)
			c.decided(j)
			c.change(r)
		}
	}
	if !j.on() || j.def.Schedule == nil || !ch.def.Disabled && j.def.Schedule.Equal(ch.def.Schedule) {
		return
	}
	ch.before, ch.given = j.state, j.state.Rows
	for j.next != 0 && j.next+j.def.Epsilon.Milliseconds() <= ch.at {
		j.state.Missed++
		c.row(j, Row{Target: j.next, Verdict: Missed, Reason: changed, End: c.ms})
		c.decided(j)
	}
	ch.until = j.state.Rows
}

// unsettle takes back what was given up for a change that the store has refused: a job that catches up owes it still.
func (c *Core) unsettle(j *job, ch *change) {
	if ch.until == ch.given {
		return
	}
	j.pend.rows = slices.DeleteFunc(j.pend.rows, func(r Row) bool { return r.Number >= ch.given && r.Number < ch.until })
	j.state.Index, j.state.Last = ch.before.Index, ch.before.Last
	j.state.Missed -= ch.until - ch.given
	ch.given, ch.until = 0, 0
	c.plan(j)
}

func (c *Core) changeWrites(ch *change, j *job, writes []Write) []Write {
	if ch.def == nil {
		writes = append(writes, Write{Job: ch.name, Gone: GoneJob})
		for i := range min(j.state.Rows, uint64(c.cfg.History)) {
			writes = append(writes, Write{Job: ch.name, Gone: GoneRow, Slot: int(i)})
		}
		return writes
	}
	state, over := restate(j, ch)
	if over && !ch.def.Disabled {
		if ch.once == 0 {
			ch.once = c.ms
			if j != nil {
				ch.once = c.unused(j, 0)
				j.state.Used = ch.once // also for a run by hand that is asked for meanwhile
			}
		}
		state.Used = max(state.Used, ch.once)
		writes = append(writes, Write{Job: ch.name, Run: &Run{Due: ch.once, Cause: ByHand}})
	}
	writes = append(writes, Write{Job: ch.name, Spec: ch.def.Spec})
	if j == nil && state.zero() {
		return writes // a job that has never run has no record of its state
	}
	return append(writes, Write{Job: ch.name, State: &state})
}

// restate is the state of a job with another definition. Over says that all of a new schedule lies in the past.
func restate(j *job, ch *change) (st State, over bool) {
	def, at := ch.def, ch.at
	if j != nil {
		st = j.state
	}
	exists := j != nil && !j.removed
	if !exists {
		st = State{Token: st.Token, Used: st.Used, Last: max(st.Last, ch.since)}
	}
	st.Done = slices.DeleteFunc(slices.Clone(st.Done), func(p string) bool { return !slices.Contains(def.Parents, p) })
	if len(st.Done) == 0 {
		st.Done = nil
	}
	s, now := def.Schedule, time.UnixMilli(at)
	same := exists && s.Equal(j.def.Schedule)
	switch {
	case s == nil:
		st.Index, st.Off = 0, false
	case s.Calendar != nil:
		if !same || !j.on() {
			st.Index, st.Last = 0, max(st.Last, at)
		}
		st.Off = false
	case same && j.on():
	case same: // what was due while it was disabled is not owed
		if s.Count == Forever || st.Index < s.Count {
			st.Index, st.Off = max(st.Index, s.after(now)), false
		}
	default:
		from := now.Add(-def.Epsilon)
		if since := time.UnixMilli(ch.since); !exists && since.After(from) {
			from = since
		}
		first := s.after(from)
		over = s.Count > 0 && first >= s.Count
		st.Index, st.Off = max(first, s.after(time.UnixMilli(st.Last))), false
	}
	return st, over
}

// allowed checks a change against the jobs that there are.
func (c *Core) allowed(ch *change) *Refusal {
	j := c.jobs[ch.name]
	exists := j != nil && !j.removed
	if ch.def == nil {
		switch {
		case !exists:
			return unknown(ch.name)
		case len(j.children) > 0:
			var names []string
			for _, k := range j.children[:min(len(j.children), 5)] {
				names = append(names, k.def.Name)
			}
			return &Refusal{Conflict, "name", fmt.Sprintf("%q: %d jobs depend on it (%s): delete or change them first", ch.name, len(j.children), strings.Join(names, ", "))}
		}
		return nil
	}
	if !exists && c.live+len(c.store.writing) >= c.cfg.MaxJobs {
		return &Refusal{TooMany, "name", fmt.Sprintf("%q: there are %d jobs already, the most that is allowed", ch.name, c.live)}
	}
	for i, p := range ch.def.Parents {
		field := fmt.Sprintf("parents[%d]", i)
		parent := c.jobs[p]
		if parent == nil || parent.removed {
			return &Refusal{Invalid, field, fmt.Sprintf("%q: must be the name of a job that exists", p)}
		}
		if p == ch.name || exists && c.dependsOn(parent, j, map[*job]bool{}) {
			return &Refusal{Conflict, field, fmt.Sprintf("%q: depends on %q itself, must not close a cycle", p, ch.name)}
		}
	}
	return nil
}

func unknown(name string) *Refusal {
	return &Refusal{Unknown, "name", fmt.Sprintf("%.80q: there is no such job", name)}
}

// dependsOn looks for a job among another one's ancestors.
func (c *Core) dependsOn(j, ancestor *job, seen map[*job]bool) bool {
	if j == ancestor {
		return true
	}
	if seen[j] {
		return false
	}
	seen[j] = true
	for _, p := range j.def.Parents {
		if parent := c.jobs[p]; parent != nil && c.dependsOn(parent, ancestor, seen) {
			return true
		}
	}
	return false
}

// committed takes the end of a commit.
func (c *Core) committed(ev Committed) {
	l := &c.store
	entries, changes := l.entries, l.writing
	l.busy, l.entries, l.writing = false, nil, nil
	if !ev.Tight {
		c.maxRows = c.cfg.MaxRows
	} else if c.maxRows == c.cfg.MaxRows { // history gives way to runs
		c.maxRows = min(c.maxRows-1, c.rows*3/4)
	}
	switch ev.Result {
	case Deposed:
		l.changes = append(changes, l.changes...)
		c.depose(ev.Why)
	case Done:
		if l.most *= 2; l.most >= c.cfg.MaxCommit {
			l.most = 0
		}
		for i := range changes {
			l.alone = max(l.alone-1, 0)
			c.apply(&changes[i])
		}
		for _, e := range entries {
			c.touch(e.job)
		}
		if l.written = l.added; len(l.queue) > 0 {
			l.written = l.queue[0].seq - 1
		}
		n := 0
		for n < len(l.held) && l.held[n].need <= l.written {
			c.effect(l.held[n].effect)
			n++
		}
		if l.held = l.held[n:]; len(l.held) == 0 {
			l.held = nil
		}
	default:
		c.unwritten(entries)
		if ev.Result == Refused && len(entries) > 0 {
			l.most = max(c.most()/2, 1)
		}
		for i := range changes {
			if j := c.jobs[changes[i].name]; j != nil {
				j.frozen = false
				if ev.Result == Refused {
					c.unsettle(j, &changes[i])
				}
				c.touch(j)
			}
		}
		if ev.Result == Refused && len(changes) == 1 {
			l.alone = max(l.alone-1, 0)
			c.refuse(changes[0].id, &Refusal{Code: Unavailable, Message: "the store refused the change: " + ev.Why})
			return
		}
		if l.changes = append(changes, l.changes...); ev.Result == Refused {
			l.alone = max(l.alone, len(changes))
		}
		if len(entries) > 0 || ev.Result == Again {
			l.again = c.ms + again
		}
	}
}

// unwritten puts back what a commit has not written. It is written as it is then.
func (c *Core) unwritten(entries []entry) {
	l := &c.store
	front := make([]item, 0, len(entries)+len(l.queue))
	back := map[*job]bool{}
	for _, e := range entries {
		if len(e.rows)+len(e.gone)+len(e.with) > 0 {
			p := e.job.pending()
			p.rows, p.gone, p.with = append(e.rows, p.rows...), append(e.gone, p.gone...), append(e.with, p.with...)
			p.rows = p.rows[max(len(p.rows)-c.cfg.History, 0):]
			if e.trims {
				p.trim(e.cut)
			}
		}
		for _, r := range e.runs {
			r.dirty = true
		}
		e.job.queued, back[e.job] = e.seq, true
		front = append(front, e.item)
	}
	l.queue = append(front, slices.DeleteFunc(l.queue, func(i item) bool { return back[i.job] })...)
	slices.SortFunc(l.queue, func(a, b item) int { return cmp.Compare(a.seq, b.seq) }) // some were written before their turn
}

// apply makes a change that is written.
func (c *Core) apply(ch *change) {
	j := c.jobs[ch.name]
	if ch.def == nil {
		c.notify(j, NoticeDeleted, "it was deleted")
		c.link(j, false)
		j.def = &Job{Name: ch.name}
		j.removed, j.frozen, j.next = true, false, 0
		if len(c.deleted) == maxDeleted {
			clear(c.deleted)
			c.forgot = c.ms
		}
		c.deleted[ch.name] = c.ms
		c.live--
		c.rows -= c.kept(&j.state)
		if j.pend != nil {
			j.pend.rows, j.pend.trims = nil, false
		}
		for _, r := range slices.Clone(j.runs) {
			switch {
			case r.Stage < Launched: // if it has a place, that is vetoed: there may be no room to write it down
				delete(c.runs, r.task())
				c.drop(r)
			case r.Stage < Reporting:
				r.Killed = true
				c.change(r)
				c.effect(Stop{r.task()})
			}
		}
	} else {
		if j == nil {
			j = &job{def: ch.def}
			c.jobs[ch.name] = j
			j.removed = true
		}
		state, _ := restate(j, ch)
		if j.removed {
			c.live++
		}
		c.link(j, false)
		j.def, j.state, j.removed, j.frozen = ch.def, state, false, false
		c.link(j, true)
		c.plan(j)
	}
	j.change++
	if ch.once != 0 {
		j.state.Used = max(j.state.Used, ch.once)
		j.runs = append(j.runs, &run{Run: Run{Due: ch.once, Cause: ByHand}, job: j, change: j.change, stored: true})
	}
	j.pending().waiters = append(j.pending().waiters, waiter{ch.id, j.change})
	c.touch(j)
}

// answer tells those who have changed a job, once nothing of an earlier definition can start any more.
func (c *Core) answer(j *job) {
	p := j.pend
	if p == nil || len(p.waiters) == 0 {
		return
	}
	p.waiters = slices.DeleteFunc(p.waiters, func(w waiter) bool {
		for _, r := range j.runs {
			if r.change < w.change && r.Stage >= Submitted && r.Stage <= Launched {
				return false
			}
		}
		c.effect(Answer{ID: w.id})
		return true
	})
	if len(p.waiters)+len(p.rows)+len(p.gone)+len(p.with) == 0 {
		j.pend = nil
	}
}

// depose ends this core: somebody else leads.
func (c *Core) depose(why string) {
	c.deposed = true
	l := &c.store
	doubt := &Refusal{Code: Doubtful, Message: "this instance is no longer the leader, and the outcome is unknown: " + why}
	for _, ch := range l.changes {
		c.refuse(ch.id, doubt)
	}
	for _, h := range l.held {
		if a, is := h.effect.(Answer); is {
			c.refuse(a.ID, doubt)
		}
	}
	var waiting []uint64
	for _, j := range c.jobs {
		if j.pend != nil {
			for _, w := range j.pend.waiters {
				waiting = append(waiting, w.id)
			}
		}
	}
	slices.Sort(waiting)
	for _, id := range waiting {
		c.refuse(id, doubt)
	}
	c.store = log{}
}
