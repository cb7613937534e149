package launcher

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

const (
	// restoreGap is a jump of the leader epoch that only a restore explains. The stored epoch is
	// renewed long before elections add up to it.
	restoreGap = 1 << 18
	// slaveReturn is how long slaves get to register with restored masters.
	slaveReturn = 15 * time.Second
	// reportWait is how long the master gets to list the tasks that slaves have reported.
	reportWait = time.Second
)

// leadership is the value of leadershipKey.
type leadership struct {
	Epoch   uint64 // of a recent master
	Resumed bool   // Config.Paused has been lifted
}

// A hold keeps a queue from handing its jobs to the launcher: after a restore, until slaves have
// said what they run, and with Config.Paused until Resume. Requests are served meanwhile.
type hold struct {
	stored, wanted leadership
	restored       bool        // the store was rolled back before this session
	paused         bool        // waits for Resume
	settling       bool        // waits for slaves
	loaded         func(error) // non-nil while the hold lasts
	resumers       []*call     // answered when wanted is stored

	// reported has the latest attempt that slaves know and the store does not, by task ID. Since
	// "a.2" may be the second attempt of "a" or the first of "a.2", it is entered under both.
	reported map[offer.TaskID]report
}

type report struct {
	attempt int
	status  offer.Status
}

// Resume lifts Config.Paused, and returns when that is stored. It works on every instance, as
// [Launcher.Enqueue] does, and does nothing if the launcher is not paused.
func (l *Launcher) Resume(ctx context.Context) error {
	_, err := l.Call(ctx, Request{Resume: true})
	return err
}

// beginHold decides whether the queue has to wait, once the stored leadership is read.
func (q *queue) beginHold(loaded func(error)) {
	h, epoch := &q.hold, q.session.LeaderEpoch()
	h.restored = h.stored.Epoch != 0 && epoch > h.stored.Epoch+restoreGap
	h.paused = q.l.cfg.Paused && (h.restored || !h.stored.Resumed)
	h.wanted = leadership{Epoch: h.stored.Epoch, Resumed: q.l.cfg.Paused && !h.paused}
	if !h.restored && !h.paused {
		q.noteEpoch()
		return
	}
	h.loaded, h.settling, h.reported = loaded, h.restored, map[offer.TaskID]report{}
	q.l.note("suppress", q.session.Suppress())
	if h.restored {
		q.l.log.Warn("the store was restored from a snapshot: waiting for slaves to report their tasks", "wait", slaveReturn)
		q.after(slaveReturn, func() {
			h.settling = false
			q.endHold()
		})
	}
	if h.paused {
		q.l.log.Warn("the launcher is paused: nothing is launched until Resume")
		q.l.note("report problems", q.session.SetProblems("launcher-paused", []offer.Problem{{Kind: "framework", Subject: string(q.session.ID()),
			Message: "is paused, and launches nothing until its program calls Launcher.Resume", Since: q.session.Now()}}))
	}
}

// unsure reports whether a stored attempt may have run although no slave knows it. A store outside
// the cluster may be a backup, or have outlived the cluster or the framework's ID.
func (q *queue) unsure() bool {
	return q.hold.restored || reflect.TypeOf(q.l.cfg.Store) != inClusterType
}

var inClusterType = reflect.TypeOf(store.InCluster())

// noteEpoch has the next commit store the master's epoch, if the stored one is far behind.
func (q *queue) noteEpoch() {
	if epoch := q.session.LeaderEpoch(); q.hold.wanted.Epoch == 0 || epoch > q.hold.wanted.Epoch+restoreGap/2 {
		q.hold.wanted.Epoch = epoch
	}
}

// leadershipStored follows a commit of leadershipKey.
func (q *queue) leadershipStored(value leadership) {
	h := &q.hold
	if h.stored = value; h.stored == h.wanted {
		for _, c := range h.resumers {
			q.whenStored(c)
		}
		h.resumers = nil
	}
}

func (q *queue) resume(c *call) {
	h := &q.hold
	if h.paused {
		h.paused, h.wanted.Resumed = false, true
		q.noteEpoch() // or the next leader would pause again
		q.l.note("report problems", q.session.SetProblems("launcher-paused", nil))
		q.endHold()
	}
	if h.wanted == h.stored {
		q.whenStored(c)
	} else {
		h.resumers = append(h.resumers, c)
	}
}

// endHold starts the jobs if nothing is waited for any more.
func (q *queue) endHold() {
	h := &q.hold
	if h.paused || h.settling {
		return
	}
	q.l.note("reconcile", q.session.Reconcile())
	q.after(reportWait, func() {
		if q.closed {
			return
		}
		for _, st := range q.launcher.earlyStatuses() {
			q.noteReport(st)
		}
		loaded := h.loaded
		h.loaded = nil
		for _, j := range q.unreleased() {
			if q.adopt(j); j.blockers == 0 || len(j.At) > 0 {
				q.release(j)
			}
		}
		q.noteEpoch()
		q.flush()
		loaded(nil)
	})
}

// unreleased returns the open jobs that the launcher does not have, oldest first.
func (q *queue) unreleased() (jobs []*job) {
	for _, j := range q.jobs {
		if !j.released && j.Ended == 0 && j.refused == nil {
			jobs = append(jobs, j)
		}
	}
	slices.SortFunc(jobs, func(a, b *job) int { return cmp.Compare(a.Seq, b.Seq) })
	return jobs
}

// noteReport remembers the status of an attempt that the store may not know.
func (q *queue) noteReport(st offer.Status) {
	if st.State == offer.Unknown || st.State.Terminal() && st.UUID.IsZero() || len(q.hold.reported) >= 2*q.maxTasks() {
		return // only the slave's own final status has the result
	}
	note := func(id offer.TaskID, attempt int) {
		if old := q.hold.reported[id]; attempt > old.attempt || attempt == old.attempt && !old.status.State.Terminal() {
			q.hold.reported[id] = report{attempt, st}
		}
	}
	note(st.TaskID, 1)
	if id, attempt := splitAttempt(st.TaskID); attempt > 1 {
		note(id, attempt)
	}
}

// splitAttempt reads an ID as that of a later attempt; the number is 0 if it cannot be one.
func splitAttempt(id offer.TaskID) (task offer.TaskID, attempt int) {
	i := strings.LastIndexByte(string(id), '.')
	n, err := strconv.Atoi(string(id[i+1:]))
	if i <= 0 || err != nil || n < 2 || n > 1<<30 || strconv.Itoa(n) != string(id[i+1:]) {
		return "", 0
	}
	return id[:i], n
}

// adopt makes a reported attempt the job's present one, if it is newer than the record. A group
// needs all its members.
func (q *queue) adopt(j *job) {
	if len(q.hold.reported) == 0 {
		return
	}
	at, ends := make([]Placed, j.spec.size()), []offer.Status(nil)
	for i := range at {
		id := j.spec.member(i).Task.ID
		r := q.hold.reported[id]
		if r.attempt <= j.Attempts || i > 0 && r.attempt != at[0].Attempt || r.attempt > 1 && q.jobOf(r.status.TaskID) != nil {
			return
		}
		at[i], ends = Placed{Task: r.status.TaskID, Attempt: r.attempt, Slave: r.status.SlaveID}, append(ends, r.status)
	}
	j.At, j.Attempts, j.Ends, j.NotBefore = at, at[0].Attempt, nil, 0
	for i, st := range ends {
		delete(q.hold.reported, j.spec.member(i).Task.ID)
		delete(q.hold.reported, st.TaskID)
		if st.State.Terminal() {
			j.setEnd(i, endOf(&Outcome{Status: st, Placed: at[i]}))
		}
	}
	q.write(j)
	q.l.log.Info("adopted an attempt that the store did not know", "task", j.id, "attempt", j.Attempts)
}

// jobOf returns the job or the open group that has a task of this ID.
func (q *queue) jobOf(id offer.TaskID) *job {
	if j := q.jobs[string(id)]; j != nil {
		return j
	}
	return q.members[string(id)]
}

// stranger handles an attempt that the launcher does not know. Every attempt is stored before its
// launch, so it was given up, and is killed. After a hold, one of an unknown job is left running:
// the store may have lost the job, which may be submitted again.
func (q *queue) stranger(st offer.Status) {
	task, _ := splitAttempt(st.TaskID)
	switch known := q.hold.reported == nil || q.jobOf(st.TaskID) != nil || q.jobOf(task) != nil; {
	case !known:
		q.noteReport(st)
	case st.State.Terminal():
		if q.hold.reported != nil && !st.UUID.IsZero() && q.launcher.isLive(st.TaskID) { // it was adopted since this status came
			q.l.note("adopt", q.launcher.ask(core.Updated{Status: st}))
		}
	case st.State != offer.Killing && st.State != offer.Unreachable && st.State != offer.Unknown && !q.launcher.isLive(st.TaskID):
		q.l.note("kill", q.session.Kill(st.TaskID, st.SlaveID))
	}
}
