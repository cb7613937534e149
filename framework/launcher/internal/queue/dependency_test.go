package queue

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A wideGraph has two layers of jobs. Each job of the second depends on all of the first.
type wideGraph struct {
	name     string
	link     func(t *core.Task, first []string)
	end      offer.State // of the first layer
	launches bool        // the second layer
}

var wideGraphs = []wideGraph{
	{"After/Finished", linkAfter, offer.Finished, true},
	{"After/Failed", linkAfter, offer.Failed, false},
	{"AfterAny/Finished", linkAfterAny, offer.Finished, true},
	{"AfterAny/Failed", linkAfterAny, offer.Failed, true},
	{"AfterFailure/Finished", linkAfterFailure, offer.Finished, false},
	{"AfterFailure/Failed", linkAfterFailure, offer.Failed, true},
	{"Twice/Finished", linkTwice, offer.Finished, false},
	{"Twice/Failed", linkTwice, offer.Failed, true},
	{"Outputs/Finished", linkOutputs, offer.Finished, true},
}

func linkAfter(t *core.Task, first []string)        { t.After = first }
func linkAfterAny(t *core.Task, first []string)     { t.AfterAny = first }
func linkAfterFailure(t *core.Task, first []string) { t.AfterFailure = first }

func linkTwice(t *core.Task, first []string) {
	t.AfterAny = first
	t.AfterFailure = first[len(first)-1:]
}

func linkOutputs(t *core.Task, first []string) {
	t.After = first
	t.Task.Command.Value = string(t.Task.ID) // so that the jobs share no decoded spec
	t.Task.Files = &offer.Files{Inputs: []offer.Input{{Path: "in", Job: first[0]}}}
}

// play runs the graph with a takeover between the layers. The first layer is due to expire while the
// second runs.
func (g wideGraph) play(t testing.TB, width int) {
	w := newWorld(t)
	w.total = width
	w.cfg.KeepFor, w.cfg.KeepFailedFor = time.Minute, time.Minute
	w.lead()
	result := fmt.Appendf(nil, `{"meros_outputs":"meros-file:d-%016d-%064d-5-%032d"}`, 0, 0, 0)
	endAll := func(state offer.State) {
		for _, id := range slices.Sorted(maps.Keys(w.running)) {
			w.report(id, state, result)
			w.settle()
		}
	}

	submit := func(task core.Task) { // without the world's check, which visits every edge
		w.request(Action{}, []Spec{{Task: &task}}, func(_ Answer, err error) { require.NoError(t, err) })
		w.settle()
	}

	var first []string
	for i := range width {
		first = append(first, fmt.Sprintf("a%03d", i))
		submit(commandAfter(offer.TaskID(first[i])))
	}
	for i := range width {
		task := commandAfter(offer.TaskID(fmt.Sprint("b", i)))
		g.link(&task, first)
		submit(task)
	}

	endAll(g.end)
	w.check()
	w.lead()
	w.pass(2 * time.Minute)
	if g.launches {
		require.Len(t, w.running, width)
	} else {
		require.Empty(t, w.running)
	}

	endAll(offer.Finished)
	w.pass(3 * time.Minute)
	require.Empty(t, w.q.jobs)
}

func TestDependencies_EveryKindAndOutcome(t *testing.T) {
	for _, g := range wideGraphs {
		t.Run(g.name, func(t *testing.T) { g.play(t, 5) })
	}
}

func TestDependencies_EndedDependentsDoNotPileUp(t *testing.T) {
	w := newWorld(t)
	w.lead()
	w.must(Action{}, commandAfter("source"), commandAfter("patient", "source"))
	for i := range 50 {
		id := fmt.Sprint("brief", i)
		w.must(Action{}, commandAfter(offer.TaskID(id), "source"))
		w.must(Action{Cancel: id})
	}
	require.Less(t, len(w.q.jobs["source"].dependents), 5)

	w.report("source", offer.Finished, nil)
	w.settle()
	require.Contains(t, w.running, offer.TaskID("patient"))
}

// The time for an edge must not grow with the width.
func BenchmarkWideGraph(b *testing.B) {
	for _, g := range wideGraphs {
		for _, width := range []int{250, 500, MaxDependencies - 1} {
			b.Run(fmt.Sprint(g.name, "/", width), func(b *testing.B) {
				for b.Loop() {
					g.play(b, width)
				}
				b.ReportMetric(float64(b.Elapsed())/float64(b.N*width*width), "ns/edge")
			})
		}
	}
}
