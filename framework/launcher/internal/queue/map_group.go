package queue

import (
	"slices"
	"strconv"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer/resource"
)

// task.Function.Map puts groups between its caller and the calls that it makes, which are the groups'
// members. The rules in this file let the members fare as the caller's own children would.

// isMapGroup accepts nil.
func (j *record) isMapGroup() bool {
	return j != nil && j.opts().depth > 0 && j.name() == envelope.MapGroup
}

// callerOf returns the job whose code has started a child, or nil.
func (t jobTable) callerOf(j *record) *record {
	parent := t.parentOf(j)
	if parent.isMapGroup() {
		return t.parentOf(parent)
	}
	return parent
}

// placeLikeCaller gives a group the cpus, the memory and the worker of its caller. The caller holds
// all inputs and results, so these suffice, fit a slave, and are allowed to its tenant.
func placeLikeCaller(group *core.Task, caller *record, own *core.Task) {
	t := &group.Task
	input := inputOf(t, t.Data)
	t.Resources = slices.DeleteFunc(slices.Clone(own.Task.Resources), func(r resource.Resource) bool {
		return r.Name != resource.CPUs && r.Name != resource.Mem
	})
	t.Limits = own.Task.Limits
	if warmcall.Is(&own.Task) && caller.secret == nil {
		t.Function, t.Executor = "", own.Task.Executor
		t.Secrets = own.Task.Secrets // they are part of the worker
		t.Data = warmcall.Join(envelope.MapGroup, input)
	} else {
		t.Function, t.Executor = envelope.MapGroup, nil
		t.Data = input
	}
}

// mapSize returns how many members a group is to have.
func (j *record) mapSize() int {
	for _, h := range j.opts().headers {
		if h.Key == envelope.MapSizeHeader {
			size, _ := strconv.Atoi(h.Value) // only counts for display depend on it
			return min(max(size, 0), envelope.MapGroupSize)
		}
	}
	return 0
}

// countMembers replaces the groups in the counts of a job's children by their members.
func (x *index) countMembers(j *record, counts *[stateCount]int) {
	if !j.extras().Maps {
		return
	}
	for group := range x.childrenOf(j.id).in(allStates) {
		if !group.isMapGroup() {
			continue
		}
		counts[group.state]--
		absent := group.mapSize()
		if members := x.childrenOf(group.id); members != nil {
			for s, n := range members.counts {
				counts[s] += n
				absent -= n
			}
		}

		// They have not been started yet, or will never be, or their records have expired.
		if group.settled() {
			counts[group.state] += max(absent, 0)
		} else {
			counts[waiting] += max(absent, 0)
		}
	}
}

// causeOfFailure returns the member for which a group has failed, or else the job itself.
func (x *index) causeOfFailure(j *record) *record {
	if j.isMapGroup() {
		if members := x.childrenIn(j, unsuccessful); len(members) > 0 {
			return members[0]
		}
	}
	return j
}

// hasMember reports whether a job is an open group with a member that matches.
func (q *Queue) hasMember(j *record, matches func(*record) bool) bool {
	return j.isMapGroup() && q.isOpenStep(j) && slices.ContainsFunc(q.index.childrenIn(j, openStates), matches)
}

// refreshGroup gives a group the options that a replay of its caller has reported for the members, and
// has it pass them on. A group that is busy does so after the next failure of a member.
func (q *Queue) refreshGroup(group *record, r *refresh) {
	q.refund(group)
	group.options.headers = r.options().headers
	q.charge(group)
	q.recount(group)
	group.editExtra().RefreshedBy = r.build
	q.write(group)
	q.beginReplay(group, q.needsRefresh)
}
