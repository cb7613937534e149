package controllercore

import (
	"slices"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer/keyvalue"
)

// Edits counts the starts, stops and wipes.
func (r *Result) Edits() int { return len(r.Starts) + len(r.Stops) + len(r.Wipes) }

// Part returns the edits of at most n keys of a pass that is too large. The pass is then repeated with
// the old status and the same events, since it may have noted edits that did not happen.
//
// Starts go first, because the repetition finds their records and so does not start them again. A
// stop takes a record away, so stops wait for the whole pass unless they alone are too many.
func (r *Result) Part(n int) Result {
	part := Result{Partial: true, SawSlaves: r.SawSlaves, Unnamed: r.Unnamed, Protect: r.Protect, Sets: r.Sets, belowBudget: r.belowBudget}
	part.Replacing = r.Replacing
	part.Moves = r.Moves
	switch {
	case len(r.Starts) > 0:
		part.Starts = r.Starts[:min(n, len(r.Starts))]
	case len(r.Stops) > 0:
		part.Stops = r.Stops[:min(n, len(r.Stops))]
		part.Kept, part.Freed = r.Kept, r.Freed
		waits := func(key string) bool { return !slices.Contains(part.Stops, key) }
		part.Wipes = slices.DeleteFunc(slices.Clone(r.Wipes), waits)
		part.Successors = slices.DeleteFunc(slices.Clone(r.Successors), func(s Start) bool { return waits(s.Key) })
	default:
		part.Wipes = r.Wipes[:min(n, len(r.Wipes))]
	}
	return part
}

// halved returns a smaller part of a pass whose changes have too many bytes, or nil.
func (r *Result) halved(changes []keyvalue.Change) *Result {
	size := 0
	for _, change := range changes {
		size += len(change.Key) + len(change.Value)
	}
	keys := max(len(r.Starts), len(r.Stops), len(r.Wipes))
	if size <= kvtable.MaxCommit || keys < 2 {
		return nil
	}
	return new(r.Part(keys / 2))
}
