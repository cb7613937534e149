package controller

import (
	"slices"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
)

// setEdits records what the sets of replicas have done in a pass. No status depends on these edits, so
// the pass can leave some out.
type setEdits struct {
	names []string // of the declared sets
	// The keys that they have started up to their Count and beyond it, and those that they have stopped.
	needed, surge, stops []string
	bytes                int // of the started tasks
}

// fitStarts leaves out the copies that exceed the limit on tasks. The pass's own starts have precedence,
// and then the copies that a set needs for its Count: a surge must not take the room that another set
// has made. It reports whether the remaining starts fit.
func (p *Pass) fitStarts() bool {
	excess := -p.in.Limit.RoomAfter(p.result.Starts)
	optional := slices.Concat(p.sets.needed, p.sets.surge)
	for _, key := range slices.Backward(optional) {
		if excess <= 0 {
			break
		}
		if i := p.started(key); i >= 0 {
			p.result.Starts = slices.Delete(p.result.Starts, i, i+1)
			excess--
		}
	}
	return excess <= 0 || len(p.result.Starts) == 0
}

// onlySetStops returns the part of a pass that stops copies. If the whole pass were refused at a limit,
// an update could never give its surge back.
func (p *Pass) onlySetStops() controllercore.Result {
	r := p.result
	r.Starts = nil
	r.Wipes = nil
	r.Stops = p.sets.stops
	return r.Part(controllercore.MaxEdits)
}
