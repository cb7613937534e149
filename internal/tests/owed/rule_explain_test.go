package owed

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// explainWithin is how long an explanation may be out of date.
const explainWithin = 30 * time.Second

var (
	limitPhrase    = regexp.MustCompile(`would exceed the quota limit of role ([\w/]+)`)
	headroomPhrase = regexp.MustCompile(`kept for the guarantees of other roles`)
	untimedPhrase  = regexp.MustCompile(`meros quota (\S+) --default-time`)
)

// checkExplanations fails if the queue has said something untrue for too long. meros queue and meros
// explain print the same sentences.
func (r *run) checkExplanations(queue []mastercore.QueuedDemand) {
	untrue := map[string]time.Duration{}
	complain := func(text string) {
		since, ok := r.untrue[text]
		if !ok {
			since = r.now
		}
		untrue[text] = since
		if r.now-since >= explainWithin {
			r.fail("explain", "%s", text)
		}
	}

	if r.explained == r.version && len(r.untrue) == 0 && r.now < r.explainedAt+explainWithin {
		return
	}
	r.explained, r.explainedAt = r.version, r.now

	checked := map[string]bool{} // a backlog has many demands that say the same
	for i := range queue {
		q := &queue[i]
		work := workOf(string(q.ID))
		_, reason, _ := strings.Cut(q.Message, "in the queue and ")
		key := fmt.Sprint(work, q.State, reason)
		if checked[key] || r.waiting[work] == 0 {
			continue
		}
		checked[key] = true
		if why := r.refute(work, q, queue); why != "" {
			complain(fmt.Sprintf("the queue says that %s %s, but %s", q.ID, q.Message, why))
		}
	}
	for work, k := range r.w.work {
		listed := slices.ContainsFunc(queue, func(q mastercore.QueuedDemand) bool { return workOf(string(q.ID)) == work })
		if r.waiting[work] > 0 && !listed && !r.deepInBacklog(work) {
			complain(fmt.Sprintf("w%d in role %s waits, and is missing from the queue", work, k.role))
		}
	}
	r.untrue = untrue
}

// refute says what is untrue in a demand's explanation, or returns "".
func (r *run) refute(work int, q *mastercore.QueuedDemand, queue []mastercore.QueuedDemand) string {
	leavesItsSlave := func(t task) bool { return t.work == work && t.killed && r.w.work[work].unique }
	switch feasible := r.feasible(work); {
	case q.State == offer.DemandInfeasible && slices.ContainsFunc(r.tasks, leavesItsSlave):
		r.tally[excuseDying]++
		return ""
	case q.State == offer.DemandInfeasible && feasible && !r.reservesForItself(work):
		return "it would fit the empty cluster and its limits"
	case q.State == offer.DemandInfeasible:
		return ""
	case !feasible:
		return "it is infeasible"
	case q.State == offer.DemandPreempting && !slices.ContainsFunc(r.tasks, func(t task) bool { return t.killed }):
		return "no task is being killed"
	case q.State != offer.DemandWaiting:
		return ""
	}

	if m := untimedPhrase.FindStringSubmatch(q.Message); m != nil {
		untimed := func(t task) bool { k := &r.w.work[t.work]; return k.role == m[1] && !k.limited && !k.service }
		if !slices.ContainsFunc(r.tasks, untimed) {
			return "that role runs no job without a time limit"
		}
	}

	why := r.refuteObstacle(work, q, queue)
	defer clear(r.unlent[:])
	for _, r.unlent = range []roleSet{r.plainTakers(), r.otherPlainTakers(work)} { // they may be taking plain offers
		if why != "" && r.refuteObstacle(work, q, queue) == "" {
			r.tally[excusePlain]++
			return ""
		}
	}
	return why
}

// reservesForItself reports whether a work's role has a reservation. The master may or may not count
// it towards the work's charge.
func (r *run) reservesForItself(work int) bool {
	return slices.ContainsFunc(r.w.slaves, func(s slave) bool { return s.reserved > 0 && s.owner == r.w.work[work].role })
}

// refuteObstacle checks that the obstacle named is there, if need be with the room that is kept for others.
func (r *run) refuteObstacle(work int, q *mastercore.QueuedDemand, queue []mastercore.QueuedDemand) string {
	b := r.booksOf(anyTask)
	before := r.shortfalls(&b)
	crowded, claimed := b, b
	for i := range queue {
		if other := &queue[i]; other != q && keepsRoom(other) {
			r.reserve(&crowded, workOf(string(other.ID)), other)
			claimed.promised = claimed.promised.plus(r.w.vecOf(other.Needs), 1) // two plans may count on the same room
		}
	}
	placements := r.placements(work, r.w.work[work].units())
	lacksSomewhere := func(b books, test func(l lack) bool) bool {
		return slices.ContainsFunc(placements, func(slaves []int) bool { return test(r.lackOf(b, &before, work, slaves)) })
	}
	fitsSlaves := func(l lack) bool { return l.slaves == 0 }
	lacksHeadroom := func(l lack) bool { return l.headroom > 0 }
	held := strings.Contains(q.Message, "set aside for other waiting work")

	switch limit := limitPhrase.FindStringSubmatch(q.Message); {
	case limit != nil:
		role := r.number(limit[1])
		lacksLimit := func(l lack) bool { return role > root && l.limits[role] > 0 }
		if held {
			b = crowded
		}
		if !lacksSomewhere(b, lacksLimit) {
			return "that limit has room for it"
		}
	case held:
		if !lacksSomewhere(claimed, lacksHeadroom) {
			return "what other demands hold leaves room for it"
		}
	case headroomPhrase.MatchString(q.Message):
		if kept := r.kept(&b); kept[root] == (vec{}) || !lacksSomewhere(b, lacksHeadroom) && r.unlent == (roleSet{}) {
			return "the unlent guarantees leave room for it"
		}
	case strings.Contains(q.Message, "waits for a service or an executor to end"):
		if lacksSomewhere(r.booksOf(func(t *task) bool { return r.w.work[t.work].service }), fitsSlaves) {
			return "it would fit beside the services"
		}
	case strings.Contains(q.Message, "waits for resources"), strings.Contains(q.Message, "no suitable slave"):
		if lacksSomewhere(crowded, fitsSlaves) && r.unlent == (roleSet{}) {
			return "it fits slaves that are not reserved"
		}
	}
	return ""
}
