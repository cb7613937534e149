package queue

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/offer"
)

// An array makes its members in order, as they are needed, and they are stored in that order. Members
// that did not succeed are kept for as long as the array, so one that was stored and is gone has
// succeeded. The highest stored member is kept too, and tells a new leader how far the array has come.

const (
	// arrayAhead is how many tasks an array keeps in idle members. Those that run do not count, so that
	// a large cluster can fill up.
	arrayAhead  = 1000
	memberBytes = recordBytes + optionsBytes + tableBytes

	idleStates = openStates &^ (1 << running)
)

// advanceArray makes the next members of an array, and finishes it after the last one.
func (q *Queue) advanceArray(j *record) {
	a, r := j.options.array, j.history()
	size := a.Len()
	if j.provisional && !r.cancelled {
		q.write(j)
		return
	}
	if r.failure == "" && r.made < size && r.failedBytes > q.cfg.KeepBytes/2 {
		r.failure = "stopped, because the records of its failed members take half of Config.KeepBytes; a retry goes on"
	}
	unmade := func() bool { return r.made < size && !r.cancelled && r.failure == "" }
	tasks := j.template.size
	r.needs = 0
	for unmade() && q.wantsMember(j) && q.hasRoom(tasks) {
		if q.reserve.claimForChildren(j, memberBytes) != nil {
			r.needs = memberBytes
			break
		}
		q.addMember(j)
	}
	switch failures := q.index.childrenOf(j.id).count(unsuccessful); {
	case q.index.openChildren(j) > 0:
	case unmade():
		r.notBefore = q.now + int64(roomRetry)
		q.advance(j)
	case r.failure != "":
		q.finishUnlaunched(j, offer.Failed, r.failure)
	case failures == 0 && r.made == size:
		q.finishUnlaunched(j, offer.Finished, "")
	case r.cancelled:
		q.finishUnlaunched(j, offer.Killed, "cancelled")
	default:
		first := q.index.childrenIn(j, unsuccessful)[0]
		q.finishUnlaunched(j, offer.Failed,
			fmt.Sprintf("%d of %d members did not succeed, such as: %.500v", failures, size, first.result().Err()))
	}
}

// wantsMember lets an array work ahead only with memory that neither others nor its members need.
func (q *Queue) wantsMember(array *record) bool {
	idle := q.index.childrenOf(array.id).count(idleStates)
	if q.ledger.isOverShare(array.tenant()) || q.ledger.roomBelow(stepMark) < 0 {
		return idle == 0
	}
	return idle*array.template.size < arrayAhead
}

// refillArrayOf lets an array go on after one of its members has started or ended.
func (q *Queue) refillArrayOf(member *record) {
	if array := q.jobs.parentOf(member); array != nil && array.isArray() && array.state == running && !array.finished() {
		q.advanceArray(array)
	}
}

func (q *Queue) addMember(array *record) {
	own, r := array.options, array.run
	index := indexAt(own.array, r.made)
	for _, stem := range append(array.memberIDs(), array.id) {
		if id := indexed(stem, index); q.jobOf(offer.TaskID(id)) != nil {
			r.failure = fmt.Sprintf("the ID %q of its next member is in use; forget that job and retry the array", id)
			return
		}
	}
	id := indexed(array.id, index)
	r.made++
	o := &options{labels: own.labels, headers: own.headers, limit: own.limit, parent: array.id, member: r.made, index: index,
		extra: array.inherited()}
	if own.array.Parallel > 0 {
		o.limit = core.Limit{Key: "\x00" + array.id, Running: own.array.Parallel}
	}
	q.addJob(&record{id: id, template: array.template, data: array.data, secret: array.secret, options: o, origin: array.origin,
		provisional: true}, false)
}

func indexed(id string, index int) string { return id + "_" + strconv.Itoa(index) }

// withIndex returns a copy of a command with the variables of an array's member.
func (o *options) withIndex(c *offer.Command) *offer.Command {
	if c == nil {
		return nil
	}
	c = new(*c)
	index := strconv.Itoa(o.index)
	c.Environment = append(slices.Clip(c.Environment), offer.Variable{Name: jobvars.ArrayID, Value: o.parent},
		offer.Variable{Name: jobvars.ArrayIndex, Value: index}, offer.Variable{Name: jobvars.SlurmArrayIndex, Value: index})
	return c
}

// indexTasks adapts a group's tasks to one member of its array. Each member has its own sets, or a
// constraint such as unique hosts would keep the members apart too.
func (o *options) indexTasks(tasks []core.Task) {
	for i := range tasks {
		t := &tasks[i]
		t.Task.ID = offer.TaskID(indexed(string(t.Task.ID), o.index))
		t.Task.Command = o.withIndex(t.Task.Command)
		if t.Set != "" {
			t.Set = indexed(t.Set, o.index)
		}
	}
}

// reservedByArray reports whether an array may still need an ID for one of its members.
func (q *Queue) reservedByArray(id string) bool {
	cut := strings.LastIndexByte(id, '_')
	if cut < 0 {
		return false
	}
	j := q.jobOf(offer.TaskID(id[:cut]))
	if j == nil || !j.isArray() || j.state == succeeded {
		return false
	}
	index, err := strconv.Atoi(id[cut+1:])
	return err == nil && strconv.Itoa(index) == id[cut+1:] && j.options.array.Has(index)
}

// takenMemberID returns the ID of a job that a new array would need for a member, or "".
func (q *Queue) takenMemberID(array string, a *core.Array) string {
	id := []byte(array + "_")
	for _, r := range a.Ranges() {
		for n := range r.Len() {
			id = strconv.AppendInt(id[:len(array)+1], int64(r.First+n*r.Step), 10)
			if q.jobs[string(id)] != nil || q.members[string(id)] != nil {
				return string(id)
			}
		}
	}
	return ""
}

// indexAt returns the index of the member at a position, which counts from 0.
func indexAt(a *core.Array, position int) int {
	for _, r := range a.Ranges() {
		if position < r.Len() {
			return r.First + position*r.Step
		}
		position -= r.Len()
	}
	panic("queue: an array has no member at that position")
}

// memberStored follows the first commit of a member, or its loading.
func (t jobTable) memberStored(member *record) {
	if array := t.parentOf(member); array != nil && array.isArray() {
		r := array.history()
		r.expanded = max(r.expanded, min(member.options.member, array.options.array.Len()))
		r.made = max(r.made, r.expanded)
	}
}

// previousMember returns the member that its array made before this one, if it has succeeded and
// still has a record; otherwise nil.
func (t jobTable) previousMember(member *record) *record {
	array := t.parentOf(member)
	if array == nil || !array.isArray() || member.options.member < 2 {
		return nil
	}
	index := indexAt(array.options.array, member.options.member-2) // members count from 1
	previous := t[indexed(array.id, index)]
	if previous == nil || previous.state != succeeded {
		return nil
	}
	return previous
}

func (r *run) noteFailure(member *record) {
	if member.state > succeeded {
		r.failedBytes += int(member.bytes)
	}
}

// reopenArrayOf lets a failed or cancelled array wait for a member that is retried.
func (q *Queue) reopenArrayOf(member *record) {
	array := q.jobs.parentOf(member)
	switch {
	case array == nil || !array.isArray():
	case array.state > succeeded && q.checkRetry(array) == nil:
		q.reopen(array, false)
		q.start(array)
	case !array.settled():
		array.run.failedBytes = max(array.run.failedBytes-int(member.bytes), 0)
	}
}

// childCounts returns Job.Children.
func (x *index) childCounts(j *record) map[job.State]int {
	var counts [stateCount]int
	children := x.childrenOf(j.id)
	if children != nil {
		counts = children.counts
		x.countMembers(j, &counts)
	}
	if j.isArray() {
		made, unmade := 0, waiting
		if j.run != nil {
			made = j.run.made
		}
		if j.settled() || j.ending() {
			unmade = cancelled
		}
		counts[succeeded] += max(made-children.count(allStates), 0)
		counts[unmade] += j.options.array.Len() - made
	}
	return publicCounts(counts)
}
