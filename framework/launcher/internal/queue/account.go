package queue

import (
	"bytes"
	"slices"

	"github.com/meros-project/meros/offer/resource"
)

// What the parts of a job take on the heap, besides their texts. TestAccount_MatchesTheHeap holds them.
const (
	recordBytes   = 420 // with its places in the table of jobs, the index and a heap
	optionsBytes  = 210
	extraBytes    = 180
	flowBytes     = 330 // with a wait
	runBytes      = 290
	partBytes     = 130 // an attempt, an end, an answer, a signal or a clean-up
	labelBytes    = 56
	termBytes     = 300  // of a name, a label or a parent in the index
	keyBytes      = 290  // of a limit
	placedBytes   = 3800 // a task in the placement core
	taskBytes     = 1000 // a decoded one
	templateBytes = 400
	// tableBytes is what a master needs for an entry besides its key and value.
	tableBytes = 110
	// outlineBytes is what it keeps of a value that is in its files.
	outlineBytes = 150
)

// recount brings a job's part of the account up to date.
func (q *Queue) recount(j *record) {
	if j.inTable {
		q.setStuck(j, q.isStuck(j))
		q.setFootprint(j, q.usageOf(j), q.footprintOf(j))
		q.lineUpFailure(j)
	}
}

// recountFamily follows the end or the retry of a job, which changes why its descendants are kept.
func (q *Queue) recountFamily(j *record) {
	for _, child := range q.index.childrenIn(j, allStates&^openStates) {
		q.recountFamily(child)
	}
	q.recount(j)
}

func (q *Queue) usageOf(j *record) usage {
	switch parent := q.jobs.parentOf(j); {
	case j.deleting:
		return uncounted
	case !j.settled() && parent == nil && !j.begun():
		return forBacklog
	case !j.settled():
		return forProgress
	case j.list == &q.retention.unread:
		return forUnread
	case j.state == succeeded && j.isMember():
	case q.stuck.families[j] != nil:
		return forProgress
	case q.jobs.pinnedByParent(j):
		return max(q.usageOf(parent), forProgress)
	case j.state == failed, j.state == succeeded && q.index.keptByFailure(j):
		return forFailures
	}
	return forSuccesses
}

func (x *index) keptByFailure(j *record) bool {
	return slices.ContainsFunc(x.childrenIn(j, 1<<succeeded|1<<failed), func(child *record) bool { return child.usage == forFailures })
}

// setFootprint replaces what an indexed job has taken from the ledger, with its template.
func (q *Queue) setFootprint(j *record, u usage, bytes amounts) {
	t := j.template
	if t != nil && t.usage() == uncounted {
		t.tenant = q.tenantOf(t)
	}
	tenant := j.tenant()
	replace := func(was, is usage, before, after amounts) {
		q.ledger.release(tenant, was, before)
		q.ledger.take(tenant, is, after)
		j.blocks[1].term.replaceMemory(was, is, before.memory, after.memory)
	}

	q.stuck.add(j.workflow(), bytes.memory-int64(j.footprint))
	q.reserve.countInTree(j, u, bytes.memory)
	replace(j.usage, u, amounts{stored: int64(j.stored), memory: int64(j.footprint)}, bytes)
	if t != nil {
		was, before := t.usage(), t.amounts()
		t.users[j.usage]--
		t.users[u]++
		t.footprint = templateFootprint(len(t.text), t.size, t.decoded != nil)
		replace(was, t.usage(), before, t.amounts())
	}
	if tenant != nil {
		setCounted(&j.expected, &tenant.expected, u != uncounted && j.mayReturnResult())
	}
	j.usage = u
	j.footprint, j.stored = int32(bytes.memory), int32(bytes.stored)
}

// replaceMemory keeps the sum of a term's open jobs.
func (t *term) replaceMemory(was, is usage, before, after int64) {
	if was.isOpen() {
		t.memory -= before
	}
	if is.isOpen() {
		t.memory += after
	}
}

func (t *template) amounts() amounts {
	return amounts{stored: int64(len(t.text)), memory: int64(t.footprint)}
}

// usage returns the first that any of the template's records has.
func (t *template) usage() usage {
	for u := forBacklog; u < usages; u++ {
		if t.users[u] > 0 {
			return u
		}
	}
	return uncounted
}

func templateFootprint(text, tasks int, decoded bool) int {
	n := templateBytes + text + inTable(text)
	if decoded {
		n += text + tasks*taskBytes
	}
	return n
}

// inTable is what a master keeps of a value of this length. Its own hot values have a fixed limit.
func inTable(value int) int {
	if value >= minCold {
		return tableBytes + outlineBytes
	}
	return tableBytes + value
}

// A size is what a part of a record takes: its texts are in the store too, and its structures are not.
type size struct{ texts, structures int }

func (s *size) add(structure int, texts ...int) {
	s.structures += structure
	for _, n := range texts {
		s.texts += n
	}
}

func (s *size) addLabels(labels []resource.Label) {
	for _, l := range labels {
		s.add(labelBytes, len(l.Key), len(l.Value))
	}
}

func (s *size) addOptions(j *record) {
	o := j.options
	s.add(optionsBytes, len(o.parent), len(o.limit.Key))
	s.addLabels(o.labels)
	s.addLabels(o.headers)
	for _, id := range o.after {
		s.add(labelBytes/2, len(id))
	}
	if o.extra != nil {
		s.add(extraBytes, len(o.extra.Indices), len(o.extra.RefreshedBy), o.extra.Waived.Size())
		if o.extra.Context != nil {
			s.add(partBytes)
		}
		if f := o.extra.Failure; f != nil {
			s.add(partBytes, len(f.Message), len(f.Data))
		}
		if r := o.extra.Replay; r != nil {
			s.add(partBytes, len(r.Steps), len(r.Accepted))
		}
		if r := o.extra.Round; r != nil {
			s.add(partBytes, r.bytes())
		}
		if p := o.extra.Parked; p != nil {
			s.add(partBytes, len(p.Why), len(p.Stack), p.Difference.Size())
		}
	}
	if f := j.flow(); f != nil {
		parts := len(f.Answers) + len(f.Signals) + len(f.Cleanups) + len(f.Finals)
		s.add(flowBytes+parts*partBytes, j.signalBytes(), j.cleanupBytes(), j.finalBytes())
	}
}

func (s *size) addRun(r *run) {
	s.add(runBytes+cap(r.past)*partBytes, len(r.hash))
	for i := range r.past {
		s.add(0, len(r.past[i].hostname), len(r.past[i].message))
	}
	for i := range r.ends {
		e := &r.ends[i]
		s.add(partBytes, len(e.State), len(e.Hostname), len(e.Message), len(e.Data))
	}
	if r.refresh != nil {
		s.add(taskBytes + r.refresh.bytes())
	}
	if p := r.progress; p != nil {
		s.add(partBytes, len(p.Note), len(p.Checkpoint))
	}
	if r.local != nil && r.local.first != nil {
		s.add(partBytes + len(r.local.first.Task) + len(r.local.first.Data))
	}
}

// footprintOf estimates what a job takes besides its template.
func (q *Queue) footprintOf(j *record) amounts {
	s := size{structures: recordBytes + 2*len(j.id)}
	if !j.isMember() {
		s.add(0, len(j.data.hot))
	}
	if j.options != nil {
		s.addOptions(j)
	}
	if j.run != nil {
		s.addRun(j.run)
	}
	s.add(0, len(j.packed))
	for _, b := range j.blocks {
		if b.jobs[0] == j {
			s.add(termBytes)
		}
	}
	if k := q.limits.keyOf(j); k != nil && k.newest == j.seq {
		s.add(keyBytes)
	}
	if j.secret != nil && !j.isMember() {
		s.add(j.template.size*taskBytes + len(j.template.text))
	}
	if j.placed {
		s.add(j.template.size * placedBytes)
	}
	if j.placed && j.template.decoded == nil { // the placement core has a copy of its own
		s.add(len(j.template.text))
	}
	value := s.texts
	if j.isCold() {
		value = minCold
	}
	return amounts{
		memory: int64(s.structures + s.texts + inTable(value)),
		stored: int64(recordOverhead + len(j.id) + s.texts + j.coldBytes()),
	}
}

// mayReturnResult reports whether a job is a step that runs, or may be launched at any moment.
func (j *record) mayReturnResult() bool { return j.wait.has(dispatched) && j.isStep() }

// newFootprint estimates what those of some items that are new would add to the account.
func (q *Queue) newFootprint(items []item) int64 {
	var s size
	for i := range items {
		it := &items[i]
		if q.jobs[it.ID()] != nil {
			continue
		}
		s.add(recordBytes+optionsBytes+inTable(len(it.data())), 2*len(it.ID()), len(it.data()))
		s.addLabels(it.member(0).Task.Labels)
		repeated := i > 0 && bytes.Equal(it.text, items[i-1].text)
		if !repeated && q.templates.byText[string(it.text)] == nil {
			s.add(templateFootprint(len(it.text), it.size(), false))
		}
	}
	return int64(s.structures + s.texts)
}
