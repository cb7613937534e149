package task

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
)

// answer ends a wait at once. All children have ended by then, in the order of their starts. In a
// race a signal comes first, so that a test can choose the winner.
func (j *inlineJob) answer(w *envelope.Wait) error {
	a := envelope.Answer{ID: w.ID, Signal: w.Signal, Race: w.IsRace()}
	if i := slices.IndexFunc(j.given.Children, func(o envelope.Outcome) bool { return slices.Contains(w.Any, o.Key) }); i >= 0 {
		a.Child = j.given.Children[i].Key
	}
	switch i := slices.IndexFunc(j.signals, func(s job.Signal) bool { return s.Name == w.Signal }); {
	case len(j.given.Answers) >= MaxWaits:
		return fmt.Errorf("wait %q: the job has too many waits (allowed: at most %d)", w.ID, MaxWaits)
	case w.Signal != "" && i >= 0:
		a.Child = ""
		s := j.signals[i]
		j.signals = slices.Delete(j.signals, i, i+1)
		a.Received = &envelope.Signal{ID: cmp.Or(s.ID, s.Name), Sender: s.Sender, Payload: s.Payload, Time: s.Time}
		if len(s.Payload) == 0 {
			a.Received.Payload = []byte("null")
		}
	case a.Child != "", envelope.VersionOf(w.ID) > 0:
	case w.Signal != "" && w.For == 0:
		return fmt.Errorf("wait %q would never end; add the signal %q to Inline.Signals[%q]", w.ID, w.Signal, j.given.Job)
	default:
		j.record.Delays = append(j.record.Delays, w.For)
	}
	j.given.Answers = append(j.given.Answers, a)
	return nil
}

// receive answers the last request with all that it asks for.
func (j *inlineJob) receive(context.Context) []byte {
	page, list := envelope.Page{Task: string(j.asker), After: j.asked.After, Inputs: j.asked.Inputs}, j.given.Children
	if page.After {
		list = j.given.After
	}
	for _, o := range list {
		if slices.Contains(j.asked.Keys, o.Key) && len(page.Outcomes) < envelope.MaxPage/MaxResult {
			if page.Inputs { // compareStep decides about other inputs
				o = envelope.Outcome{Key: o.Key, Omitted: true}
			}
			page.Outcomes = append(page.Outcomes, o)
		}
	}
	data, _ := json.Marshal(page) // every field encodes
	return data
}
