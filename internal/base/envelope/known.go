package envelope

import (
	"encoding/json"
	"slices"
)

// MaxTaken is the size of encoded answers from which an attempt takes no further one. Every Report
// of the attempt repeats them.
const MaxTaken = 16 << 10

// Known lets a workflow's attempt answer waits by itself. It has the ends of children and the unread
// signals before some time, without a gap. So the first of them that ends a wait is also the first
// for every later attempt, and for the queue.
//
// A place is an event's rank in time, from 1. Events of the same time share it.
type Known struct {
	// Ended has the place of each of Attempt.Children, or 0 if that is not known.
	Ended []int `json:"ended,omitempty"`
	// Signals are in the order of their arrival.
	Signals []Unread `json:"signals,omitempty"`

	places map[string]int // Ended by the children's keys; nil until it is needed
}

// An Unread is a signal that no wait has taken.
type Unread struct {
	Signal
	Name  string `json:"name"`
	Place int    `json:"place"`
}

// TakeKnown returns the answer to a wait, or nil if that is not known. It removes the signal that it
// returns. As in the queue, a tie goes to the child that the wait names first.
func (a *Attempt) TakeKnown(w *Wait) *Answer {
	k := a.Known
	if k == nil {
		return nil
	}
	answer := &Answer{ID: w.ID, Signal: w.Signal, Race: w.IsRace()}
	child, ended := k.firstEnded(a.Children, w.Any)
	i := slices.IndexFunc(k.Signals, func(s Unread) bool { return s.Name == w.Signal })

	switch {
	case child != "" && (i < 0 || ended <= k.Signals[i].Place):
		answer.Child = child
	case i >= 0:
		answer.Received = new(k.Signals[i].Signal)
		k.Signals = slices.Delete(k.Signals, i, i+1)
	default:
		return nil
	}
	return answer
}

func (k *Known) firstEnded(children []Outcome, keys []string) (first string, place int) {
	if k.places == nil {
		k.places = map[string]int{}
		for i := range min(len(k.Ended), len(children)) {
			k.places[children[i].Key] = k.Ended[i]
		}
	}
	for _, key := range keys {
		if p := k.places[key]; p > 0 && (first == "" || p < place) {
			first, place = key, p
		}
	}
	return first, place
}

// Taken has the answers that an attempt has taken from Known. It also has the parts of the attempt's
// Report that depend on them, so a queue that does not store the answers stores none of that either.
type Taken struct {
	// After is the number of Attempt.Answers, which these follow.
	After   int           `json:"after,omitempty"`
	Answers []TakenAnswer `json:"answers"`
	// Failures, Program and UniqueIDs are those of a suspension for the last of the waits.
	Failures  ChildSet `json:"failures,omitempty"`
	Program   string   `json:"program,omitempty"`
	UniqueIDs bool     `json:"unique_ids,omitempty"`

	// Progress is that of the Report. Suspension is the Report itself, if it is one and fits.
	Progress   *Progress `json:"progress,omitempty"`
	Suspension *Report   `json:"suspension,omitempty"`

	size int // of the encoded Answers
}

// A TakenAnswer is an Answer that only names its signal.
type TakenAnswer struct {
	ID     string `json:"id"`
	Child  string `json:"child,omitempty"`
	Signal string `json:"signal,omitempty"`
	// Received is the ID of the signal, or empty if a child has won.
	Received string `json:"received,omitempty"`
	Race     bool   `json:"race,omitempty"`
}

// Add appends an answer of TakeKnown.
func (t *Taken) Add(a *Answer) {
	taken := TakenAnswer{ID: a.ID, Child: a.Child, Signal: a.Signal, Race: a.Race}
	if a.Received != nil {
		taken.Received = a.Received.ID
	}
	encoded, _ := json.Marshal(taken) // every field encodes
	t.size += len(encoded) + len(",")
	t.Answers = append(t.Answers, taken)
}

// IsFull reports whether the attempt has to store its answers before it takes more.
func (t *Taken) IsFull() bool { return t.size >= MaxTaken || t.After+len(t.Answers) >= MaxWaits }

// Enclose returns the form in which an attempt with these answers sends a report. From the outside,
// a suspension only asks for another attempt.
func (t Taken) Enclose(r Report) *Report {
	t.Progress, r.Progress = r.Progress, nil
	outer := r
	if r.Kind == Suspended {
		outer = Report{Kind: Suspended, Text: "suspended to store the answers to its waits", More: true,
			Failures: ChildSet{}, Program: r.Program, Round: r.Round, UniqueIDs: r.UniqueIDs}
		t.Suspension = &r
	}
	outer.Taken = &t

	if len(outer.Encode()) <= MaxReport {
		return &outer
	}
	if r.Kind == Suspended {
		t.Suspension = nil // the next attempt reports it again
	} else {
		outer.Taken = nil // the next attempt takes the same answers
	}
	return &outer
}

// Open undoes Enclose, for a queue that has stored the answers.
func (r *Report) Open() *Report {
	inner := *r
	if s := r.Taken.Suspension; s != nil && r.Kind == Suspended {
		inner = *s
	}
	inner.Kind, inner.Round = r.Kind, r.Round // the queue has checked these
	inner.Progress, inner.Taken = r.Taken.Progress, nil
	return &inner
}

// isValid accepts nil.
func (t *Taken) isValid() bool {
	if t == nil {
		return true
	}
	validSuspension := t.Suspension == nil || t.Suspension.isValid()
	return t.After >= 0 && len(t.Program) <= maxProgram && t.Progress.isValid() && validSuspension
}
