package launcher

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/internal/base/describe"
	"github.com/meros-project/meros/internal/core/taskend"
	"github.com/meros-project/meros/internal/host/sessioncalls"
	"github.com/meros-project/meros/offer"
)

const (
	// surveySource is the source of a survey's problems.
	surveySource = "launcher-hold"
	// surveyPausePerTask slows the surveys of a large framework down: 100 s more for 100,000 tasks.
	surveyPausePerTask = time.Millisecond
	maxSurveyed        = 400_000
)

// A holdSurvey watches what the slaves run while the launcher is held or paused, and so handles no
// status. It lets operators see what a resume would do. Launcher.mu guards it.
type holdSurvey struct {
	l       *Launcher
	session *framework.Session
	latest  map[offer.TaskID]offer.Status
	asked   map[offer.TaskID]bool // the session repeats each question until it is answered
}

// startSurvey does nothing if a survey runs. The lock is held.
func (l *Launcher) startSurvey(s *framework.Session) {
	if h := l.takeover.survey; h != nil && h.session == s {
		return
	}
	h := &holdSurvey{l: l, session: s, latest: map[offer.TaskID]offer.Status{}, asked: map[offer.TaskID]bool{}}
	l.takeover.survey = h
	h.after(0, h.ask)
}

// endSurvey must precede the reconciliation on whose answers the launcher acts. The lock is held.
func (l *Launcher) endSurvey() {
	if h := l.takeover.survey; h != nil {
		l.takeover.survey = nil
		l.note("report problems", h.session.SetProblems(surveySource, nil))
	}
}

func (h *holdSurvey) after(d time.Duration, f func()) {
	h.session.After(d, func(context.Context, *framework.Session) error {
		h.l.mu.Lock()
		defer h.l.unlock()
		if h.l.takeover.survey == h {
			f()
		}
		return nil
	})
}

// observe reports whether st only answers a reconciliation. It would be stale by the resume, so it is
// not kept for then.
func (h *holdSurvey) observe(st *offer.Status) (isAnswer bool) {
	old, known := h.latest[st.TaskID]
	hasResult := known && old.State.Terminal() && !old.UUID.IsZero()
	if !hasResult && (known || len(h.latest) < maxSurveyed) {
		h.latest[st.TaskID] = offer.Status{TaskID: st.TaskID, SlaveID: st.SlaveID, State: st.State, Source: st.Source, UUID: st.UUID}
	}
	return st.UUID.IsZero() && taskend.RepeatsState(st)
}

func (h *holdSurvey) ask() {
	h.l.note("reconcile", h.session.Reconcile())
	h.after(reportWait, h.review)
}

func (h *holdSurvey) review() {
	h.after(recovery.HoldSurvey+time.Duration(len(h.latest))*surveyPausePerTask, h.ask)
	statuses := make([]offer.Status, 0, len(h.latest))
	for _, id := range slices.Sorted(maps.Keys(h.latest)) {
		statuses = append(statuses, h.latest[id])
	}
	if h.l.durable != nil {
		h.l.leader().step(queue.Surveyed{Statuses: statuses})
		return
	}
	var unknown []offer.TaskID
	for i := range statuses {
		st := &statuses[i]
		if !st.State.Terminal() && st.State != offer.Unknown && !h.l.core.Live(st.TaskID) {
			unknown = append(unknown, st.TaskID)
		}
	}
	h.report(announce(h, recovery.EndsOnResume, unknown, "is not in the backup; resuming will kill it unless its framework adopts it"))
}

// reportOutlook handles the queue's answer to a survey.
func (h *holdSurvey) reportOutlook(o queue.Outlook) {
	var refs []framework.TaskRef
	for _, r := range o.Ask {
		if !h.asked[r.Task] {
			h.asked[r.Task] = true
			refs = append(refs, framework.TaskRef{Task: r.Task, Slave: r.Slave})
		}
	}
	if len(refs) > 0 {
		h.l.note("reconcile", h.session.Reconcile(refs...))
	}
	list := announce(h, recovery.StartsOnResume, o.Vanished, "has probably ended since the backup, and may run again")
	list = append(list, announce(h, recovery.EndsOnResume, o.Surplus, "belongs to a job that has ended; resuming will kill it")...)
	if o.Waiting > 0 {
		// The count leaves out the members of large arrays that are not yet jobs.
		text := fmt.Sprintf("has at least %s that may have run since the backup; meros tasks --since TIME lists the tasks that have ended",
			describe.Count(o.Waiting, "waiting job"))
		list = append(list, recovery.StartsOnResume("framework", string(h.session.ID()), text))
	}
	h.report(list)
	sessioncalls.Of(h.session).MarkAnnounced()
}

func (h *holdSurvey) report(list []offer.Problem) {
	h.l.note("report problems", h.session.SetProblems(surveySource, list))
}

// announce names the first tasks, which their tenants can see, and counts the rest.
func announce[ID ~string](h *holdSurvey, problem func(kind, subject, message string) offer.Problem, tasks []ID, text string) (list []offer.Problem) {
	for _, id := range tasks[:min(len(tasks), recovery.MaxAnnounced)] {
		list = append(list, problem("task", string(id), text))
	}
	if more := len(tasks) - len(list); more > 0 {
		list = append(list, problem("framework", string(h.session.ID()), fmt.Sprintf("has %d more tasks, each of which %s", more, text)))
	}
	return list
}
