package masterhttp

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// An Event is a decision of the leader, or a change of a task's state.
type Event struct {
	Seq       uint64            `json:"-"` // counts this master's decisions; zero for a task's state
	Time      time.Time         `json:"time"`
	Event     string            `json:"event"`
	Slave     offer.SlaveID     `json:"slave_id,omitempty"`
	Framework offer.FrameworkID `json:"framework_id,omitempty"`
	Task      offer.TaskID      `json:"task_id,omitempty"`
	TaskName  string            `json:"task_name,omitempty"`
	State     string            `json:"state,omitempty"`
	Reason    string            `json:"reason,omitempty"`
	Text      string            `json:"text,omitempty"`
}

const (
	eventInterval = 500 * time.Millisecond
	eventBeat     = 5 * time.Second
)

// events serves the most recent events. With follow=true it sends them one a line and goes on
// until this master stops leading. A heartbeat ends each batch; its time is the "since" with which
// a client resumes.
func (h *handler) events(w http.ResponseWriter, r *http.Request) {
	limit, err := number(r, "limit", defaultLimit, maxLimit)
	var since time.Time
	if text := r.URL.Query().Get("since"); text != "" && since.UnmarshalText([]byte(text)) != nil {
		err = offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("since %.40q: must be a time such as 2026-01-02T15:04:05Z", text))
	}
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	follow := r.URL.Query().Get("follow") == "true"
	if follow {
		release, err := h.watchers.Take(r.Context(), "event streams", maxWatchers)
		if err != nil {
			fail(w, http.StatusTooManyRequests, err)
			return
		}
		defer release()
	}
	feed := eventFeed{decisions: h.s.CLI.Events}
	var recent []Event
	h.view(func(w http.ResponseWriter, r *http.Request, v *mastercore.View) {
		if recent = feed.recent(r.Context(), v, since, limit); !follow {
			reply(w, map[string]any{"events": recent})
		}
	})(w, r)
	if follow && feed.view != nil {
		h.followEvents(w, r, &feed, recent)
	}
}

func (h *handler) followEvents(w http.ResponseWriter, r *http.Request, feed *eventFeed, batch []Event) {
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := newSink(w)
	for beat := (time.Time{}); ; {
		if len(batch) > 0 || time.Since(beat) >= eventBeat {
			beat = time.Now()
			for _, e := range append(batch, Event{Time: feed.at.UTC(), Event: "heartbeat"}) {
				line, _ := json.Marshal(e) // fails only for a slave's clock beyond the year 9999
				if out.buffer = append(append(out.buffer, line...), '\n'); len(out.buffer) >= eventPart && out.flush() != nil {
					return
				}
			}
			if out.flush() != nil {
				return
			}
		}
		select {
		case <-r.Context().Done():
			return
		case <-time.After(eventInterval - time.Duration(time.Now().UnixNano())%eventInterval): // in step, so that followers share one view
		}
		v := h.s.View(r.Context())
		if v == nil || v.Summary().Reign != feed.view.Summary().Reign {
			return
		}
		batch = feed.next(r.Context(), v)
	}
}

// An eventFeed remembers what one caller was sent. Tasks' events come from comparing views, so that
// they cost the master's loop nothing; a state that lasts less than eventInterval may be skipped.
type eventFeed struct {
	decisions func() []Event
	seq       uint64
	view      *mastercore.View
	at        time.Time // when the decisions were read
}

// recent returns the newest events after since: decisions, and the last status of each task.
func (f *eventFeed) recent(ctx context.Context, v *mastercore.View, since time.Time, limit int) []Event {
	events := slices.DeleteFunc(f.advance(ctx, v), func(e Event) bool { return !e.Time.After(since) })
	trim := func() {
		sortEvents(events)
		events = append([]Event{}, events[max(0, len(events)-limit):]...)
	}
	add := func(tasks iter.Seq[mastercore.Task]) {
		for t := range tasks {
			if t.Status.Time.After(since) {
				events = append(events, taskEvent(&t, t.Status.Time))
			}
			if len(events) > 2*limit+defaultLimit {
				trim()
			}
		}
	}
	for framework := range v.Frameworks() {
		add(v.TasksOf(framework.ID))
	}
	add(sharedTasks(ctx, v, true))
	trim()
	return events
}

// next returns the events since the previous call.
func (f *eventFeed) next(ctx context.Context, v *mastercore.View) []Event {
	old := f.view
	events := f.advance(ctx, v)
	sees := visibilityIn(ctx, v)
	for t := range v.TasksSince(old) {
		if !sees(t.Framework, t.ID) {
			continue
		}
		if t.Lost {
			t.State, t.Status = offer.Unknown, offer.Status{}
		}
		at := t.Status.Time
		if at.IsZero() {
			at = f.at
		}
		// A slave may report a newer state while the framework has yet to acknowledge the last one.
		// That changes nothing in the event, and the next status follows soon.
		if t.New || t.Lost || t.State == t.Latest {
			events = append(events, taskEvent(&t.Task, at))
		}
	}
	sortEvents(events)
	return events
}

// advance returns the decisions that are new and that the caller may see.
func (f *eventFeed) advance(ctx context.Context, v *mastercore.View) (events []Event) {
	f.view, f.at = v, time.Now()
	seesAll := access.Can(ctx, access.ViewFramework, access.Object{})
	sees := visibilityIn(ctx, v)
	for _, e := range f.decisions() {
		if e.Seq <= f.seq {
			continue
		}
		f.seq = e.Seq
		ofCluster := e.Framework == "" && e.Task == ""
		if seesAll || ofCluster || sees(e.Framework, e.Task) {
			events = append(events, e)
		}
	}
	return events
}

// visibilityIn returns a test of whether the caller may see the events of a task or, if the task is
// empty, of a framework. A tenant sees the tasks of its apps and jobs, but not their framework.
func visibilityIn(ctx context.Context, v *mastercore.View) func(offer.FrameworkID, offer.TaskID) bool {
	shared := sync.OnceValue(func() map[offer.FrameworkID]offer.Framework {
		byID := map[offer.FrameworkID]offer.Framework{}
		for f := range v.HiddenFrameworks() {
			if visibility.RunsForOthers(&f.Framework) {
				byID[f.ID] = f.Framework
			}
		}
		return byID
	})
	return func(framework offer.FrameworkID, task offer.TaskID) bool {
		if _, visible := v.Framework(framework); visible {
			return true
		}
		f, isShared := shared()[framework]
		return isShared && task != "" && access.Can(ctx, access.ViewFramework, visibility.OfTask(f, task))
	}
}

func taskEvent(t *mastercore.Task, at time.Time) Event {
	return Event{Time: at.UTC(), Event: "task status", Slave: t.Slave, Framework: t.Framework, Task: t.ID, TaskName: t.Name,
		State: t.State.String(), Reason: t.Status.Reason.String(), Text: t.Status.Message}
}

func sortEvents(events []Event) {
	slices.SortStableFunc(events, func(a, b Event) int { return a.Time.Compare(b.Time) })
}
