package queue

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

const (
	// pagesPerSecond keeps pages from crowding the connection to the master. A function repeats a
	// request that was not answered.
	pagesPerSecond = 16
	// outcomeOverhead is about the most that an outcome takes in a page besides its texts and data.
	outcomeOverhead = 64
)

// pages counts the pages that were sent in one second.
type pages struct {
	second int64
	sent   int
}

// servePage answers a running function that asks for outcomes of its own children or dependencies.
func (q *Queue) servePage(j *record, o *core.Outcome, report *envelope.Report) {
	if second := q.now / int64(time.Second); second != q.pages.second {
		q.pages = pages{second: second}
	}
	if q.pages.sent >= pagesPerSecond {
		return
	}
	q.pages.sent++
	q.sendPage(pageRead{j, o.Placed, cmp.Or(o.Status.ExecutorID, offer.ExecutorID(o.Placed.Task)), report.Read, report.Round})
}

// A pageRead is a function's request for a page.
type pageRead struct {
	job      *record
	at       core.Placed
	executor offer.ExecutorID
	read     *envelope.Read
	round    int
}

// sendPage waits for the cold values that fit the page.
func (q *Queue) sendPage(p pageRead) {
	j, read, cold := p.job, p.read, false
	page, size := envelope.Page{Task: string(p.at.Task), After: read.After, Inputs: read.Inputs}, 0
	for _, key := range read.Keys {
		var other *record
		if !read.After && p.round == j.round().Number {
			other = q.jobs.childByKey(j, key)
		} else if read.After && slices.Contains(j.opts().after, key) {
			other = q.jobs.dependency(j, key)
		}
		outcome := envelope.Outcome{Key: key, Omitted: true}
		switch {
		case other == nil:
		case read.Inputs && !read.After && other.data.cold != nil:
			cold = !q.need(other)
			size += other.data.len()
		case read.Inputs && !read.After:
			outcome = envelope.Outcome{Key: key, Data: other.input()}
		case other.hasColdResult():
			cold = !q.need(other)
			size += other.resultLen()
		case other.settled():
			outcome = other.outcome(key)
		}
		// JSON makes data a third longer, and text up to six times as long.
		size += len(outcome.Data) + 4*(len(key)+len(outcome.Message)) + outcomeOverhead
		if size > envelope.MaxPage && len(page.Outcomes) > 0 {
			break
		}
		page.Outcomes = append(page.Outcomes, outcome)
	}
	if cold {
		others := slices.DeleteFunc(q.values.pages, func(earlier pageRead) bool { return earlier.job == j })
		q.values.pages = append(others, p)
		return
	}
	data, _ := json.Marshal(page) // every field encodes
	q.effect(Message{p.at.Slave, p.executor, data})
}

// keptBytes is what a function's settled child keeps in the store for its parent.
func (j *record) keptBytes() int {
	if j.opts().depth == 0 {
		return 0
	}
	return j.data.len() + j.resultLen()
}

// chargeParent adds a child that is settled to the bytes of its open parent (sign is 1), or takes back
// one that is retried (-1).
func (q *Queue) chargeParent(child *record, sign int) {
	if parent := q.jobs.parentOf(child); parent != nil && !parent.settled() {
		q.surcharge(parent, sign*child.keptBytes())
	}
}

// familyBytes is what signals, clean-ups, final calls, a round and settled children add to the
// bytes of a job.
func (x *index) familyBytes(j *record) int {
	if !j.template.function || j.isArray() {
		return 0
	}
	n := j.signalBytes() + j.cleanupBytes() + j.finalBytes() + j.round().bytes()
	for _, child := range x.childrenIn(j, allStates&^openStates) {
		n += child.keptBytes()
	}
	return n
}

func (q *Queue) surcharge(j *record, n int) {
	j.charged += int32(n)
	q.addBytes(j, n)
}
