package queue

import (
	"slices"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/offer"
)

// A queue that holds collects no results, so its records alone would show jobs as running that have
// ended since the save. It is therefore told what the slaves run, and changes only what it shows.

// Surveyed brings the latest status of each task that the master has reported during a hold. It is
// answered by Outlook.
type Surveyed struct{ Statuses []offer.Status }

// Outlook says what the queue will do when its hold ends.
type Outlook struct {
	Waiting  int                // jobs that have not started, as far as the store knows
	Vanished []string           // jobs whose attempts their slaves no longer have
	Surplus  []offer.TaskID     // attempts that run, although their jobs have ended
	Ask      []launchercore.Ref // attempts that may run, and that nothing is known of
}

func (Surveyed) event() {}
func (Outlook) effect() {}

const (
	whyVanished = "has probably ended since the backup: its slave no longer has it; it may run again after the resume, unless you cancel it"
	whyEnded    = "has ended; its result is collected at the resume"
)

func (q *Queue) survey(statuses []offer.Status) {
	if !q.hold.active {
		return
	}
	var out Outlook
	seen := make(map[offer.TaskID]*offer.Status, len(statuses))
	later := recovery.Reports{}
	for i := range statuses {
		st := &statuses[i]
		seen[st.TaskID] = st
		later.Add(st)
		if j := q.jobOfAttempt(st.TaskID); j != nil && j.finished() && mayRun(st.State) {
			out.Surplus = append(out.Surplus, st.TaskID)
		}
	}
	q.hold.stopped = map[string]string{}
	for _, j := range slices.Collect(q.index.all.in(openStates)) {
		switch {
		case j.finished() || j.isArray():
		case j.launched():
			q.surveyAttempt(j, seen, later, &out)
		case (j.state == waiting || j.state == blocked) && later[offer.TaskID(j.id)].Attempt == 0:
			out.Waiting++
		}
	}
	q.hold.announced = q.hold.awaitsOperator()
	if !q.hold.announced {
		out = Outlook{Ask: out.Ask}
	}
	q.effect(out)
}

// withdrawOutlook ends the announcements once there is no resume left to review. The hold itself
// goes on until the slaves have had time to report.
func (q *Queue) withdrawOutlook() {
	if q.hold.announced && !q.hold.awaitsOperator() {
		q.hold.announced = false
		q.effect(Outlook{})
	}
}

// surveyAttempt shows a launched job as waiting once none of its tasks may run.
func (q *Queue) surveyAttempt(j *record, seen map[offer.TaskID]*offer.Status, later recovery.Reports, out *Outlook) {
	runs, why := later[offer.TaskID(j.id)].Attempt > j.run.attempts, whyEnded
	for _, at := range j.run.at {
		switch st := seen[launchercore.TaskOf(&at)]; {
		case st == nil:
			out.Ask = append(out.Ask, launchercore.Ref{Task: launchercore.TaskOf(&at), Slave: at.Slave})
			runs = true
		case mayRun(st.State):
			runs = true
		case st.Source == offer.SourceMaster && st.State != offer.Finished && st.State != offer.Failed:
			why = whyVanished
		}
	}
	if runs {
		q.moveTo(j, waitAttempt)
		return
	}
	q.hold.stopped[j.id] = why
	q.moveTo(j, waitResume) // endHold marks it as running again, until the placement core has its end
	if why == whyVanished {
		out.Vanished = append(out.Vanished, j.id)
	}
}

// mayRun is false for TASK_UNKNOWN, as for every task of the original in a copy.
func mayRun(state offer.State) bool { return !state.Terminal() && state != offer.Unknown }

func (q *Queue) jobOfAttempt(attempt offer.TaskID) *record {
	if j := q.jobOf(attempt); j != nil {
		return j
	}
	task, _ := recovery.SplitAttempt(attempt)
	return q.jobOf(task)
}
