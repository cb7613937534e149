package masterhttp

import (
	"iter"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	maxWatchers   = 32 // each may keep what has changed while it was slow
	watchInterval = time.Second
	watchBeat     = 15 * time.Second
)

// watch tells an operator the state, and then what has changed, by comparing two views again and again: who reads slowly misses states in between, and
// nobody waits for him. It ends with the reign, or when nothing is read for eventPause.
func (h *handler) watch(w http.ResponseWriter, r *http.Request, media mesosv1.Media) {
	release, err := h.watchers.Take(r.Context(), "event streams", maxWatchers)
	if err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer release()
	out := newSink(w)
	seen := h.beginWatch(&out, r, media)
	if seen == nil {
		return
	}
	beat := time.Now()
	for out.flush() == nil {
		select {
		case <-r.Context().Done():
			return
		case <-time.After(watchInterval - time.Duration(time.Now().UnixNano())%watchInterval): // all at one moment, so that one view is made for them
		}
		now := h.s.View(r.Context())
		if now == nil || now.Summary().Reign != seen.Summary().Reign || !access.Can(r.Context(), access.ViewCluster, access.Object{}) {
			return
		}
		for e := range eventsSince(seen, now) {
			out.buffer, _ = mesosv1.AppendRecord(out.buffer, media, e) // all that is required is there
			if out.flush() != nil {
				return
			}
		}
		seen = now
		if time.Since(beat) >= watchBeat {
			beat = time.Now()
			out.buffer, _ = mesosv1.AppendRecord(out.buffer, media, &mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_HEARTBEAT.Enum()})
		}
	}
}

// beginWatch writes the first event, which has the whole state: once to see how long it is, and then to the client, in the time that every answer has.
// It returns that state, or nil if there is nothing to go on with.
func (h *handler) beginWatch(out *sink, r *http.Request, media mesosv1.Media) *mastercore.View {
	done, ok := h.s.Turn(r)
	if !ok {
		busy(out.w)
		return nil
	}
	defer done()
	v := h.s.View(r.Context())
	if v == nil {
		h.redirect(out.w, r)
		return nil
	}
	length := 0
	for b := range subscribed(v, media) {
		length += len(b)
	}
	out.w.Header().Set("Content-Type", string(media))
	out.buffer = append(strconv.AppendInt(out.buffer, int64(length), 10), '\n')
	for b := range subscribed(v, media) {
		if out.buffer = append(out.buffer, b...); len(out.buffer) < eventPart {
			continue
		}
		if _, err := out.w.Write(out.buffer); err != nil {
			return nil
		}
		out.buffer = out.buffer[:0]
	}
	if _, err := out.w.Write(out.buffer); err != nil {
		return nil
	}
	out.buffer = out.buffer[:0]
	if out.control.Flush() != nil {
		return nil
	}
	return v
}

// subscribed is the first event, in pieces that are good until the next.
func subscribed(v *mastercore.View, media mesosv1.Media) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		joiner := mesosv1.Joiner{Media: media}
		b := joiner.Append(nil, &mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_SUBSCRIBED.Enum(),
			Subscribed: &mesosv1.OperatorEvent_Subscribed{HeartbeatIntervalSeconds: new(watchBeat.Seconds())}})
		for part := range wholeState(v) {
			if !yield(b) {
				return
			}
			b = joiner.Append(b[:0], &mesosv1.OperatorEvent{Subscribed: &mesosv1.OperatorEvent_Subscribed{GetState: part}})
		}
		yield(joiner.End(b))
	}
}

// eventsSince are what has changed from one view to a later one: what tasks belong to comes before them, and goes after them.
func eventsSince(old, v *mastercore.View) iter.Seq[*mesosv1.OperatorEvent] {
	return func(yield func(*mesosv1.OperatorEvent) bool) {
		var gone []*mesosv1.OperatorEvent
		for f := range v.Frameworks() {
			was, known := old.Framework(f.ID)
			e := &mesosv1.OperatorEvent{}
			switch {
			case !known:
				e.Type, e.FrameworkAdded = mesosv1.OperatorEvent_FRAMEWORK_ADDED.Enum(), &mesosv1.OperatorEvent_FrameworkAdded{Framework: shownFramework(&f, nil)}
			case !f.Completed && (f.Connected != was.Connected || !reflect.DeepEqual(f.Framework, was.Framework)):
				e.Type, e.FrameworkUpdated = mesosv1.OperatorEvent_FRAMEWORK_UPDATED.Enum(), &mesosv1.OperatorEvent_FrameworkUpdated{Framework: shownFramework(&f, nil)}
			}
			if e.Type != nil && !yield(e) {
				return
			}
			if f.Completed && !was.Completed {
				gone = append(gone, frameworkRemoved(&f.Framework))
			}
		}
		for f := range old.Frameworks() {
			if _, known := v.Framework(f.ID); !known && !f.Completed {
				gone = append(gone, frameworkRemoved(&f.Framework))
			}
		}
		for s, there := range v.SlavesSince(old) {
			if !there {
				gone = append(gone, &mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_AGENT_REMOVED.Enum(),
					AgentRemoved: &mesosv1.OperatorEvent_AgentRemoved{AgentId: &mesosv1.AgentID{Value: new(string(s.ID))}}})
			} else if !yield(&mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_AGENT_ADDED.Enum(), AgentAdded: &mesosv1.OperatorEvent_AgentAdded{Agent: shownAgent(&s)}}) {
				return
			}
		}
		// Clients of Mesos expect no task of a framework that they do not know.
		for t := range v.Sharing(nil).TasksSince(old.Sharing(nil)) {
			if t.New && !yield(&mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_TASK_ADDED.Enum(), TaskAdded: &mesosv1.OperatorEvent_TaskAdded{Task: shownTask(&t.Task)}}) {
				return
			}
			if t.Lost {
				t.Latest, t.Status = offer.Unknown, offer.Status{TaskID: t.ID, SlaveID: t.Slave, State: offer.Unknown}
			}
			if t.New && t.Latest == offer.Staging {
				continue
			}
			if !yield(&mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_TASK_UPDATED.Enum(), TaskUpdated: &mesosv1.OperatorEvent_TaskUpdated{
				FrameworkId: &mesosv1.FrameworkID{Value: new(string(t.Framework))}, Status: mesosv1.StatusOf(&t.Status), State: mesosv1.TaskState(t.Latest).Enum()}}) {
				return
			}
		}
		for _, e := range gone {
			if !yield(e) {
				return
			}
		}
	}
}

func frameworkRemoved(f *offer.Framework) *mesosv1.OperatorEvent {
	return &mesosv1.OperatorEvent{Type: mesosv1.OperatorEvent_FRAMEWORK_REMOVED.Enum(), FrameworkRemoved: &mesosv1.OperatorEvent_FrameworkRemoved{FrameworkInfo: mesosv1.FrameworkOf(f)}}
}
