package queue

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
)

const (
	// One Fetch ends at fetchRecords records, or at the first beyond fetchBytes.
	fetchRecords = 1000
	fetchBytes   = 1<<20 - 64<<10
	retryFetch   = 250 * time.Millisecond
)

// Fetch reads records from the store, beside commits. It is answered by Fetched.
type Fetch struct{ Places []kvtable.Place }

// Fetched has the values of a Fetch in its order, or none if it has failed.
type Fetched struct{ Values []kvtable.Excerpt }

func (Fetch) effect()  {}
func (Fetched) event() {}

// values keeps the large inputs and results in memory within Config.HotBytes. Whatever needs a cold
// one asks for it, waits here, and is tried again after each Fetched.
type values struct {
	hot int64 // the sum of record.weight

	wanted   []*record // in order
	inFlight []*record
	retryAt  time.Time
	failing  bool
	answered int // how many of the wanted have left inFlight
	fetched  []arrival

	entering   []*record // have their place in a window
	requests   []*Request
	requestIDs map[string]bool // the jobs that those submit
	pages      []pageRead
	reports    []offer.Status // of a Reported, if endsHold
	endsHold   bool
}

// An arrival is the jobs of one Fetched. A waiter may need several, so they stay hot until all that
// was wanted by then is answered.
type arrival struct {
	jobs  []*record
	until int // a value of values.answered
}

// need asks for the cold values of a job, and reports whether it has none.
func (q *Queue) need(j *record) bool {
	if j.isCold() && !j.wanted {
		j.wanted = true
		q.values.wanted = append(q.values.wanted, j)
	}
	return !j.isCold()
}

// reweigh counts a job's large values again, and drops them if there are too many and it can do without.
// It also packs the job.
func (q *Queue) reweigh(j *record) {
	defer q.recount(j)
	j.pack(&q.scratch)
	if q.cfg.HotBytes == 0 || !j.inTable {
		return
	}
	q.setWeight(j, j.hotBytes())
	if q.values.hot > q.hotLimit(j) && j.weight > 0 && q.isIdle(j) {
		j.cool()
		q.setWeight(j, j.hotBytes())
	}
}

// hotLimit is the total beyond which a job's values are dropped. The inputs of ended jobs are rarely
// read, and would otherwise take all the room, so that even a short queue had to fetch its own.
func (q *Queue) hotLimit(j *record) int64 {
	if j.settled() && !j.hasLargeResult() && j.opts().parent == "" {
		return q.cfg.HotBytes / 4
	}
	return q.cfg.HotBytes
}

func (q *Queue) setWeight(j *record, n int) {
	q.values.hot += int64(n) - int64(j.weight)
	j.weight = int32(n)
}

// isIdle reports whether a job's record is stored as it is, and its values are not about to be used.
func (q *Queue) isIdle(j *record) bool {
	beingWritten := j.position != 0 || j.commit == q.journal.commits && q.journal.inFlight != nil
	inUse := j.placed || j.wait == waitSlave || j.launched()
	return !beingWritten && !inUse && !j.keepHot && !j.provisional
}

// startFetch runs at the end of each step.
func (q *Queue) startFetch() {
	v := &q.values
	if len(v.wanted) == 0 || len(v.inFlight) > 0 || !v.retryAt.IsZero() {
		return
	}
	var places []kvtable.Place
	bytes := 0
	for _, j := range v.wanted {
		if len(places) == fetchRecords || bytes >= fetchBytes {
			break
		}
		places = append(places, kvtable.Place{Key: jobPrefix + j.id})
		bytes += len(j.id) + j.data.len() + recordOverhead
		if j.hasColdResult() {
			bytes += j.resultLen()
		}
	}
	v.inFlight = slices.Clone(v.wanted[:len(places)])
	clear(v.wanted[:len(places)])
	v.wanted = v.wanted[len(places):]
	q.effect(Fetch{places})
}

// fetched never ends a job: what has not arrived is asked for again, behind the others.
func (q *Queue) fetched(found []kvtable.Excerpt) {
	v := &q.values
	asked := v.inFlight
	v.inFlight = nil
	v.answered += len(asked)
	var failed *record
	for i, j := range asked {
		j.wanted = false
		switch {
		case !j.inTable || !j.isCold():
		case i < len(found) && j.warm(found[i].Head):
			q.setWeight(j, j.hotBytes())
		default:
			failed = j
			q.need(j)
		}
	}
	if failed != nil {
		v.retryAt = q.clock.Add(retryFetch)
	}
	if failed != nil && !failed.deleting && !v.failing {
		q.effect(Warn{fmt.Sprintf("failed to read job %q back from the store; retrying", failed.id)})
	}
	v.failing = failed != nil
	q.resumeWaiters()
	v.fetched = append(v.fetched, arrival{asked, v.answered + len(v.wanted)})
}

func (q *Queue) resumeWaiters() {
	v := &q.values
	q.journal.awaitsInput = false
	if v.endsHold {
		q.endHold(v.reports)
	}
	entering, pages, requests := v.entering, v.pages, v.requests
	v.entering, v.pages, v.requests, v.requestIDs = nil, nil, nil, nil
	for _, j := range entering {
		j.listed = false
		if j.entering {
			q.enterCore(j)
		}
	}
	for _, p := range pages {
		q.sendPage(p)
	}
	for _, r := range requests {
		q.serveNow(r)
	}
}

// coolFetched follows the commit of a step, which may have used fetched inputs.
func (q *Queue) coolFetched() {
	v := &q.values
	for len(v.fetched) > 0 && v.fetched[0].until <= v.answered {
		for _, j := range v.fetched[0].jobs {
			q.reweigh(j)
		}
		v.fetched = slices.Delete(v.fetched, 0, 1)
	}
}

// enterCore lets the placement core begin the next attempt of a job in a window, once it has the
// job's input and the results that the attempt is given.
func (q *Queue) enterCore(j *record) {
	j.entering = !q.needForAttempt(j)
	switch {
	case j.entering && !j.listed:
		j.listed = true
		q.values.entering = append(q.values.entering, j)
	case j.entering:
	case j.placed:
		q.place(launchercore.Released{ID: j.id, Seniority: q.seniority(j), Wrap: q.wrapFor(j), Avoid: q.stalls.avoidedBy(j),
			MayShareSlot: q.mayShareSlot(j)})
	default:
		q.handOver(j)
	}
}

func (q *Queue) needForAttempt(j *record) bool {
	ready := q.need(j)
	sources, _ := q.givenResults(j)
	for _, source := range sources {
		if source.hasColdResult() {
			ready = q.need(source) && ready
		}
	}
	if j.resumes() {
		for _, child := range q.index.childrenIn(j, allStates) {
			if child.keepHot && child.data.cold != nil { // see errColdInput
				ready = q.need(child) && ready
			}
		}
	}
	return ready
}

// givenResults returns the children and dependencies whose results fit the envelope of a job's next
// attempt, and the size of these results. The function reads the larger ones in pages.
func (q *Queue) givenResults(j *record) (sources []*record, bytes int) {
	if q.cfg.HotBytes == 0 || !j.template.function {
		return nil, 0
	}
	sources = q.index.childrenIn(j, 1<<succeeded)
	for _, id := range j.opts().after {
		if dep := q.jobs.dependency(j, id); dep != nil && dep.state == succeeded {
			sources = append(sources, dep)
		}
	}
	if parent := q.jobs.succeededFor(j); parent != nil && parent.settled() {
		sources = append(sources, parent)
	}
	slices.SortStableFunc(sources, func(a, b *record) int { return a.resultLen() - b.resultLen() })
	for i, source := range sources {
		if bytes+source.resultLen() > envelope.MaxAttempt/4*3 { // JSON makes data a third longer
			return sources[:i], bytes
		}
		bytes += source.resultLen()
	}
	return sources, bytes
}

// awaitValues sets a request aside if it repeats the submission of a job with a cold input, or must
// stay behind one that does.
func (q *Queue) awaitValues(r *Request) bool {
	v := &q.values
	waits := v.requestIDs[r.id()]
	for i := range r.items {
		it := &r.items[i]
		if j := q.jobs[it.ID()]; j != nil && j.data.cold != nil {
			waits = !q.need(j)
		}
		if len(v.requestIDs) > 0 {
			waits = waits || slices.ContainsFunc(append(it.Dependencies(), it.ID()), func(id string) bool { return v.requestIDs[id] })
		}
	}
	if waits {
		q.setAside(r)
	}
	return waits
}

// setAside has a request served again after the next Fetched.
func (q *Queue) setAside(r *Request) {
	v := &q.values
	r.stopWaiting()
	v.requests = append(v.requests, r)
	for i := range r.items {
		if v.requestIDs == nil {
			v.requestIDs = map[string]bool{}
		}
		v.requestIDs[r.items[i].ID()] = true
	}
}

// answerResult answers with the result of a settled job.
func (q *Queue) answerResult(j *record, r *Request) {
	if j.hasColdResult() {
		q.need(j)
		q.setAside(r)
		return
	}
	q.markRead(j)
	q.answer(r, Answer{Result: j.result()}, nil)
}

// unloadIfIdle takes a job out of the placement core, which holds its input, if it is suspended or
// stalled, or backs off while memory is short. One with an attempt that may still return has to stay.
func (q *Queue) unloadIfIdle(j *record) {
	inputMustGo := q.cfg.HotBytes > 0 && q.values.hot > q.cfg.HotBytes && j.hasLargeInput()
	short := inputMustGo || q.ledger.account.open() > q.ledger.bytesAt(evictMark)/2
	idle := j.state == suspended || j.state == backingOff && short || j.wait == waitBuild || j.wait == waitWorker
	mayReturn := slices.ContainsFunc(j.run.past, func(a attempt) bool { return mayStillRun(a.state, a.message) })
	if idle && !j.template.group && !mayReturn {
		q.unload(j)
	}
}

// unload has the placement core forget a job that is outside its window and has no attempt.
func (q *Queue) unload(j *record) {
	if j.placed {
		j.placed = false
		q.place(launchercore.Evicted{ID: j.id})
	}
}
