package chronoscore

import (
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
)

// In milliseconds.
const (
	maxLateness     = int64(12 * time.Hour / time.Millisecond) // of a Patient job's run
	longWait        = int64(time.Hour / time.Millisecond)      // a longer wait for room is a problem
	missNoticePause = int64(12 * time.Hour / time.Millisecond) // between two notices of a job's misses
)

// maxRefusals is how many launches may come to nothing before a run stops waiting for room.
const maxRefusals = 6

// owed reports whether r is a target of which no attempt may have started.
func (r *Run) owed() bool { return r.Cause == ByClock && !r.attempted() }

// patientExpiry is expiry for a target of a Patient job.
func (c *Core) patientExpiry(j *job, r *run) int64 {
	epsilon := j.def.Epsilon.Milliseconds()
	latest := max(r.Due, c.restoredAt) + maxLateness // a hold does not count
	switch {
	case c.precedesRestore(r):
		return r.Due
	case r.tries >= maxRefusals:
		return r.Due + epsilon
	case r.Requested:
		return 0
	case r.Queued && !r.unrecorded:
		return latest
	}
	return min(max(r.Due, r.foundAt)+epsilon, latest)
}

// precedesRestore reports whether a target may have run although the store has no record of that.
func (c *Core) precedesRestore(r *run) bool { return r.Due < c.restoredAt && !r.job.begunHere }

// markIfLatestOfOutage sets foundAt for a target that Chronos comes to late, after a restart or a
// stall, unless a later target is due too.
func (c *Core) markIfLatestOfOutage(j *job, r *run) {
	late := r.Due < c.began || r.Due+j.def.Epsilon.Milliseconds() <= c.ms
	if late && c.isLatest(j, r) {
		r.foundAt = c.ms
	}
}

func (c *Core) isLatest(j *job, r *run) bool {
	next := j.def.Schedule.nextAfter(r.Due)
	return next == 0 || next > c.ms
}

// waitsForRoom reports whether r is a Patient job's target that has joined the cluster's queue.
func (r *run) waitsForRoom() bool {
	return r.job.def.Patient && r.Queued && r.owed() && r.Stage < Launching
}

// waitingForRoom returns the job's run that waitsForRoom, or nil.
func (j *job) waitingForRoom() *run {
	if i := slices.IndexFunc(j.runs, (*run).waitsForRoom); i >= 0 {
		return j.runs[i]
	}
	return nil
}

// lateRun returns the job's run that is past its epsilon and still waits for room, or nil. It leaves
// out a run that will be missed because of a restore.
func (c *Core) lateRun(j *job) *run {
	r := j.waitingForRoom()
	if r == nil || c.hold.active || c.precedesRestore(r) || c.ms < r.Due+j.def.Epsilon.Milliseconds() {
		return nil
	}
	return r
}

// takeOver lets a late run stand for a manual one. It stays a target, so it keeps its place in the
// queue and its problem, and a kill or a pause still cancels it.
func (c *Core) takeOver(r *run) {
	if r.unrecorded {
		c.recordTarget(r.job, r)
	}
	r.Requested = true
	c.markRunDirty(r)
}

// lackedRoom reports whether a run is in the cluster's queue, or has left it late.
func (r *run) lackedRoom() bool {
	if r.Stage < Launching {
		return r.Stage == Submitted || r.waitsForRoom()
	}
	def := r.job.def
	return def.Patient && r.Queued && r.Placed.Launched.UnixMilli() >= r.Due+def.Epsilon.Milliseconds()
}

// missRaisesAlarm reports whether a target is missed for lack of room or of Chronos. A miss is quiet
// if the previous run is merely slow, or if a later target of the same outage stands for it.
func (c *Core) missRaisesAlarm(j *job, r *run) bool {
	deadline := r.Due + j.def.Epsilon.Milliseconds()
	switch {
	case r.Queued, r.foundAt >= deadline:
		return true
	case c.precedesRestore(r):
		return c.isLatest(j, r)
	}
	return slices.ContainsFunc(j.runs, (*run).lackedRoom)
}

// expire records the miss of a target that is too late, and may raise the job's alarm.
func (c *Core) expire(j *job, r *run) {
	why := c.whyLate(j, r)
	alarm := c.missRaisesAlarm(j, r)
	c.recordMiss(j, r, why)
	if !alarm {
		return
	}

	j.state.Alarm = true
	j.alarmed = true
	sinceNotice := c.ms - j.state.MissNotice
	if sinceNotice >= missNoticePause || sinceNotice < -clockTolerance {
		j.state.MissNotice = c.ms
		if why == r.waitReason {
			why = "it " + why
		}
		c.notify(j, NoticeMissed, fmt.Sprintf("the run of %s was missed: %s", Time(r.Due).Format(time.RFC3339), why))
	}
}

// lateness returns the problem job-late, or the zero Problem. It never advises a run by hand, because
// a missed run may have run before a restore.
func (c *Core) lateness(j *job) offer.Problem {
	r := j.waitingForRoom()
	waits := r != nil && !r.unrecorded && !c.hold.active

	p := offer.Problem{Code: "job-late", Severity: offer.SeverityWarning, Kind: "job", Subject: j.def.Name}
	switch {
	case waits && (j.state.Alarm || r.Due+longWait <= c.ms):
		p.Message = "has found no room for its run of " + Time(r.Due).Format(time.RFC3339)
		p.Advice = "The run starts when there is room. To see what it waits for, run: meros explain job:" + j.def.Name
	case j.state.Alarm:
		p.Message = "has missed a run"
		p.Advice = "This lasts until a run succeeds or fails. To see the reason, run: meros jobs history " + j.def.Name
	default:
		return offer.Problem{}
	}
	return p
}
