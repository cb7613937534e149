package queue

import (
	"fmt"
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func TestPacked_AnswersStayTheSame(t *testing.T) {
	for name, task := range map[string]core.Task{
		"call":          function("a", "f", "1"),
		"cold input":    function("a", "f", strings.Repeat("1", minCold)),
		"dropped input": function("a", "f", strings.Repeat("1", maxKeptInput+1)),
		"command":       script("a", 10),
	} {
		t.Run(name, func(t *testing.T) {
			w := newColdWorld(t, 1)
			first, _ := w.ask(Action{Wait: "a"}, task)
			j := w.q.jobs["a"]
			original := j.run
			w.endAll(offer.Finished, []byte("42"))
			require.Nil(t, j.run)
			require.Equal(t, original.ended, j.ended())
			require.Equal(t, 2, j.resultLen())
			require.Equal(t, *first, w.must(Action{Wait: "a"}, task))
			if !j.isCold() {
				require.Equal(t, w.store[jobPrefix+"a"], j.encode())
			}

			for _, a := range []Action{{Lookup: "a"}, {Admin: &Admin{Op: List}}, {Admin: &Admin{Op: Inspect, ID: "a"}},
				{Admin: &Admin{Op: Inspect, ID: "a", History: true}}} {
				j.run, j.packed = original, nil
				want := w.must(a)
				j.pack(new(coder))
				require.Equal(t, want, w.must(a))
			}
		})
	}
}

// heapUse returns the live objects, their bytes, and the bytes that a collection scans.
func heapUse() (objects, bytes, scanned float64) {
	bytes = float64(liveHeap())
	samples := []metrics.Sample{{Name: "/gc/heap/objects:objects"}, {Name: "/gc/scan/heap:bytes"}}
	metrics.Read(samples)
	return float64(samples[0].Value.Uint64()), bytes, float64(samples[1].Value.Uint64())
}

func TestPacked_SuccessIsCheapToKeep(t *testing.T) {
	testenv.Integration(t) // slow
	const jobs, batch = 4000, 20
	w := newWorld(t)
	w.lead()
	for i := range jobs {
		task := function(fmt.Sprintf("order-%010d", i), "f", strings.Repeat("1", 20))
		w.request(Action{}, []Spec{{Task: &task}}, func(_ Answer, err error) { require.NoError(t, err) })
		if i%batch == batch-1 {
			w.settle()
			w.endAll(offer.Finished, []byte(`{"status":"shipped"}`))
		}
	}
	for _, when := range []string{"as submitted", "as loaded"} {
		require.Equal(t, jobs, w.q.index.all.counts[succeeded])
		w.todo, w.c = nil, nil
		objects, bytes, scanned := heapUse()
		w.q = nil
		otherObjects, otherBytes, otherScanned := heapUse()
		objects, bytes, scanned = (objects-otherObjects)/jobs, (bytes-otherBytes)/jobs, (scanned-otherScanned)/jobs
		t.Logf("%s: a job has %.1f objects and %.0f bytes, of which %.0f are scanned", when, objects, bytes, scanned)
		assert.Less(t, objects, 4.5, when) // the record, its ID, its input and its packed run
		assert.Less(t, bytes, 620.0, when)
		assert.Less(t, scanned, 480.0, when)
		w.lead()
	}
}
