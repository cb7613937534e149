package queue

import (
	"bytes"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/storage/valuefiles"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
	"github.com/meros-project/meros/offer/resource"
)

// endAll ends the attempts that run now.
func (w *world) endAll(state offer.State, data []byte) {
	for _, id := range slices.Sorted(maps.Keys(w.running)) {
		w.report(id, state, bytes.Clone(data))
	}
	w.settle()
}

func script(id string, bytes int) core.Task {
	t := function(id, "", "")
	t.Task.Name, t.Task.Command = "script", &offer.Command{Value: id + strings.Repeat("x", bytes)}
	return t
}

func calls(prefix string, n int) (tasks []core.Task) {
	for i := range n {
		tasks = append(tasks, function(fmt.Sprint(prefix, i), prefix, ""))
	}
	return tasks
}

func sleepFor(d time.Duration) []byte {
	return envelope.Report{Kind: envelope.Suspended, Wait: &envelope.Wait{ID: "nap", For: d}}.Encode()
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools empty in two steps
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// heldBytes returns the heap that the queue, the placement core and a master's table keep alive. It
// ends the first two.
func (w *world) heldBytes() int64 {
	files := valuefiles.New(valuefiles.Config{Dir: w.t.TempDir()})
	defer files.Close()
	table := kvtable.New(files)
	for _, e := range w.entries() {
		table.Load(keyvalue.Entry{Key: strings.Clone(e.Key), Value: bytes.Clone(e.Value)})
		w.store[e.Key] = bytes.Clone(e.Value)
	}
	w.todo = nil
	with := liveHeap()
	runtime.KeepAlive(table)
	w.q, w.c = nil, nil
	defer runtime.KeepAlive(w)
	return with - liveHeap()
}

func TestAccount_MatchesTheHeap(t *testing.T) {
	testenv.Integration(t) // slow
	input := func(n int) func(string) core.Task {
		return func(id string) core.Task { return function(id, "f", strings.Repeat("1", n)) }
	}
	labelled := func(id string) core.Task {
		task := function(id, "f", "")
		task.Task.Labels = []resource.Label{{Key: "order", Value: "o" + id}, {Key: "note", Value: strings.Repeat(id, 10)}}
		task.Limit = &core.Limit{Key: "k" + id, Running: 1}
		return task
	}
	for _, shape := range []struct {
		name   string
		task   func(id string) core.Task
		window int
		end    offer.State // zero if the jobs only wait
		data   []byte
	}{
		{name: "waiting", task: input(20)},
		{name: "in the window", task: input(20), window: 4096},
		{name: "warm inputs", task: input(400)},
		{name: "cold inputs", task: input(3000)},
		{name: "labels and keys", task: labelled},
		{name: "scripts", task: func(id string) core.Task { return script(id, 3000) }},
		{name: "short commands", task: func(id string) core.Task { return script(id, 10) }},
		{name: "successes", task: input(5000), end: offer.Finished, data: []byte("1")},
		{name: "cold results", task: input(20), end: offer.Finished, data: make([]byte, 3000)},
		{name: "errors", task: input(20), end: offer.Failed, data: envelope.Report{Kind: envelope.Error, Text: strings.Repeat("e", 3000)}.Encode()},
		{name: "sleepers", task: input(1000), end: offer.Failed, data: sleepFor(time.Hour)},
		{name: "children", task: input(20), end: offer.Failed, data: suspension(t, calls("step", 3)...)},
	} {
		const jobs, batch = 1000, 20
		w := newWorld(t)
		w.total, w.cfg.Window, w.cfg.HotBytes = batch, max(shape.window, batch), 100_000
		w.lead()
		w.must(Action{Admin: &Admin{Op: Pause, ID: "step"}})
		for i := range jobs {
			w.request(Action{}, []Spec{{Task: new(shape.task(fmt.Sprintf("order-%08d", i)))}}, func(_ Answer, err error) { require.NoError(t, err) })
			if i%batch == batch-1 {
				w.settle()
			}
		}
		for shape.data != nil && len(w.running) > 0 {
			w.endAll(shape.end, shape.data)
		}
		for _, when := range []string{"as submitted", "as loaded"} {
			counted := w.q.ledger.account.total()
			held := w.heldBytes()
			t.Logf("%s, %s: %d bytes a job are counted, and %d held", shape.name, when, counted/jobs, held/jobs)
			assert.InEpsilon(t, held, counted, 1.0/3, "%s, %s", shape.name, when)
			w.lead()
		}
	}
}
