package queue

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// largeValue is different for each job.
func largeValue(id string) string { return `"` + strings.Repeat(id+",", 1+minCold/len(id)) + `"` }

func (w *world) table() *kvtable.Table {
	table := new(kvtable.Table)
	for _, e := range w.entries() {
		table.Load(e)
	}
	return table
}

// outline reads the store as a leader with these HotBytes does.
func (w *world) outline() *Outline {
	if w.cfg.HotBytes == 0 {
		return Whole(w.entries())
	}
	o, table := new(Outline), w.table()
	page, _ := table.Excerpts(kvtable.Query{}, 1<<30)
	for _, x := range page.List {
		o.Add(x)
	}
	for len(o.Missing()) > 0 {
		page, _ = table.Excerpts(kvtable.Query{Places: o.Missing()}, 1<<30)
		for _, x := range page.List {
			w.read += len(x.Head)
		}
		require.NoError(w.t, o.Complete(page.List))
	}
	return o
}

func (w *world) finishFetch() {
	f := w.fetching
	w.fetching = nil
	page, _ := w.table().Excerpts(kvtable.Query{Places: f.Places}, 1<<30)
	switch w.readFault {
	case "fail":
		page.List = nil
	case "damage":
		for i := range page.List {
			page.List[i].Head = []byte(strings.ReplaceAll(string(page.List[i].Head), ",", ";"))
		}
	}
	w.step(Fetched{page.List})
}

// checkStoredInputs fails if a stored job that may still run has lost its largeValue.
func (w *world) checkStoredInputs() {
	for key, value := range w.store {
		if id, is := strings.CutPrefix(key, jobPrefix); is {
			j, _, err := decodeFields(value)
			dropped := j.run != nil && j.run.hash != nil
			if err != nil || !dropped && !j.isMember() && j.data.len() < minCold {
				w.t.Fatalf("%s is stored with %d bytes of input: %v", id, j.data.len(), err)
			}
		}
	}
}

func newColdWorld(t *testing.T, cpus int) *world {
	w := newWorld(t)
	w.total, w.cfg.HotBytes = cpus, 1
	w.lead()
	return w
}

// ask returns the answer to a request, which may come later.
func (w *world) ask(a Action, tasks ...core.Task) (answer *Answer, failure *error) {
	answer, failure = new(Answer), new(fmt.Errorf("no answer"))
	var specs []Spec
	for i := range tasks {
		specs = append(specs, Spec{Task: &tasks[i]})
	}
	w.request(a, specs, func(a Answer, err error) { *answer, *failure = a, err })
	w.settle()
	w.check()
	return answer, failure
}

func (w *world) must(a Action, tasks ...core.Task) Answer {
	answer, err := w.ask(a, tasks...)
	require.NoError(w.t, *err)
	return *answer
}

func largeCall(id string) core.Task { return function(id, "f", largeValue(id)) }

func (w *world) submitCold(n int) {
	for i := range n {
		w.must(Action{}, largeCall(fmt.Sprint("j", i)))
	}
}

func TestCold_TakeoverReadsNoInputs(t *testing.T) {
	w := newColdWorld(t, 0)
	w.submitCold(20)
	labelled := largeCall("labelled")
	labelled.Headers = map[string]string{"h": strings.Repeat("h", 100)}
	w.must(Action{}, labelled)
	w.readFault = "slow"
	w.lead()
	require.Less(t, w.read, minCold)

	written := w.written
	w.must(Action{Cancel: "j9"})
	w.must(Action{Cancel: "labelled"})
	require.Less(t, w.written-written, minCold, "nor does a cancellation need them")
	w.checkStoredInputs()
}

func TestCold_EndedJobsLeaveRoomForWaitingOnes(t *testing.T) {
	w := newWorld(t)
	w.total, w.cfg.HotBytes = 0, 16*minCold
	w.lead()
	for i := range 20 {
		id := fmt.Sprint("ended", i)
		w.must(Action{}, largeCall(id))
		w.must(Action{Cancel: id})
	}
	w.must(Action{Admin: &Admin{Op: Pause, ID: "f"}})
	w.submitCold(8)
	for i := range 8 {
		require.False(t, w.q.jobs[fmt.Sprint("j", i)].isCold(), i)
	}
}

func TestCold_TakeoverKeepsNoPages(t *testing.T) {
	w := newColdWorld(t, 2)
	w.must(Action{}, function("small", "f", "1"), largeCall("large"))
	w.endAll(offer.Finished, []byte(largeValue("result")))
	o := w.outline()
	require.Len(t, o.records, 2)
	for _, s := range o.records {
		require.True(t, s.job.hasColdResult(), s.job.id)
		if s.job.id == "small" {
			clear(w.store[jobPrefix+"small"])
			require.Equal(t, "1", string(s.job.data.hot))
		}
	}
	delete(w.store, jobPrefix+"small")
	w.lead()
	require.Equal(t, largeValue("result"), string(w.must(Action{Wait: "large"}).Result.Data))
}

func TestCold_FailedReadsAreRetried(t *testing.T) {
	for _, fault := range []string{"fail", "damage"} {
		w := newColdWorld(t, 0)
		w.submitCold(3)
		w.total, w.readFault = 3, fault
		w.lead()
		inspected, failure := w.ask(Action{Admin: &Admin{Op: Inspect, ID: "j2"}})
		w.pass(time.Minute)
		require.Empty(t, w.running)
		require.Equal(t, 3, w.q.open)
		require.Equal(t, 1, strings.Count(w.out.String(), "retrying"))

		w.readFault = ""
		w.pass(time.Second)
		require.NoError(t, *failure)
		require.Equal(t, largeValue("j2"), string(inspected.Details.Jobs[0].Input))
		require.Len(t, w.running, 3)
		for id, task := range w.running {
			require.Equal(t, largeValue(string(id)), string(task.Data))
		}
	}
}

func TestCold_WholeWritesFetchFirst(t *testing.T) {
	w := newColdWorld(t, 0)
	w.submitCold(3)
	require.True(t, w.q.jobs["j2"].isCold())
	w.oldStore, w.readFault = true, "slow"
	_, failure := w.ask(Action{Cancel: "j2"})
	require.Error(t, *failure)
	w.finishFetch()
	w.settle()
	require.NoError(t, *failure)
	require.Contains(t, string(w.store[jobPrefix+"j2"]), largeValue("j2"))
}

func TestCold_RepeatedSubmission(t *testing.T) {
	w := newColdWorld(t, 0)
	w.submitCold(3)
	_, failure := w.ask(Action{}, function("j2", "f", largeValue("j3")))
	require.ErrorIs(t, *failure, ErrIDReused)

	w.readFault = "slow"
	_, submitted := w.ask(Action{}, largeCall("j2"), largeCall("new"))
	_, cancelled := w.ask(Action{Cancel: "new"})
	w.must(Action{}, largeCall("other"))
	w.readFault = ""
	w.settle()
	require.NoError(t, *submitted)
	require.NoError(t, *cancelled, "it keeps its place behind the submission")
}

func TestCold_ParentReplay(t *testing.T) {
	w := newColdWorld(t, 2)
	w.must(Action{}, largeCall("p"))
	w.report("p", offer.Failed, suspension(t, largeCall("a"), largeCall("b")))
	w.settle()
	require.False(t, w.q.jobs["p"].placed, "a suspended job leaves the placement core")
	require.True(t, w.q.jobs["p"].isCold())
	for _, id := range []string{"p:a", "p:b"} {
		w.report(offer.TaskID(id), offer.Finished, []byte(largeValue("result"+id)))
		w.settle()
	}
	head, input := envelope.Split(w.running["p.2"].Data)
	require.Equal(t, largeValue("p"), string(input))
	a, err := envelope.ParseAttempt(head)
	require.NoError(t, err)
	require.Equal(t, largeValue("resultp:a"), string(a.Children[0].Data))
	require.True(t, w.q.jobs["p:a"].hasColdResult())
	require.Equal(t, largeValue("resultp:a"), string(w.must(Action{Wait: "p:a"}).Result.Data))

	w.report("p.2", offer.Running, envelope.Report{Kind: envelope.Running, Read: &envelope.Read{Keys: []string{"a", "b"}, Inputs: true}}.Encode())
	w.settle()
	require.Contains(t, w.out.String(), "page")
	require.Empty(t, w.q.values.pages)
}

func TestCold_RestoreAdoptsAttempt(t *testing.T) {
	w := newColdWorld(t, 0)
	w.submitCold(2)
	w.cfg.Paused = true
	w.lead()
	w.request(Action{Resume: true}, nil, func(Answer, error) {})
	w.running["j1"] = offer.Task{}
	w.step(Reported{[]offer.Status{{TaskID: "j1", SlaveID: "s", State: offer.Running}}})
	w.settle()
	w.check()
	require.Equal(t, running, w.q.jobs["j1"].state)
}

// The store is filled to the last byte that submissions may take, and nobody reads a result.
func TestFullStore_Drains(t *testing.T) {
	for _, hot := range []int64{0, 1} {
		for _, input := range []int{0, 3000} {
			w := newWorld(t)
			w.total, w.limit, w.cfg.HotBytes, w.cfg.Window = 0, 60*(input+100), hot, 4
			w.lead()
			for n := 0; ; n++ {
				if _, err := w.ask(Action{}, function(fmt.Sprint("j", n), "f", strings.Repeat("x", input))); *err != nil {
					break
				}
			}
			require.Greater(t, w.q.open, 40)
			w.total, w.limit = 4, w.storedBytes()+1000 // the headroom
			w.lead()
			for round := 0; w.q.open > 0; round++ {
				require.Less(t, round, 100, "%d jobs are stuck", w.q.open)
				for _, id := range slices.Sorted(maps.Keys(w.running)) {
					w.report(id, offer.Finished, []byte("result"))
				}
				w.pass(20 * time.Second)
				w.check()
			}
		}
	}
}

func TestFullStore_OnlyOldRecordsGiveWayToSubmissions(t *testing.T) {
	w := newColdWorld(t, 1)
	w.must(Action{}, largeCall("ended"))
	w.report("ended", offer.Finished, nil)
	w.must(Action{Wait: "ended"})
	const firstHash = 200 // bytes of a block and its fence
	w.limit = w.storedBytes() + minCold + firstHash
	_, failure := w.ask(Action{}, largeCall("new"))
	require.ErrorIs(t, *failure, w.cfg.ErrFull)
	w.pass(w.cfg.KeepAtLeast)
	require.Contains(t, w.store, jobPrefix+"ended")

	w.must(Action{}, largeCall("new"))
	require.NotContains(t, w.store, jobPrefix+"ended")
}

func TestFullStore_CancelNeedsNoRoom(t *testing.T) {
	w := newWorld(t)
	w.total, w.cfg.Window = 1, 1
	w.lead()
	for _, id := range []string{"runs", "offered", "waits"} {
		w.must(Action{}, function(id, "f", ""))
	}
	w.limit = w.storedBytes()
	w.report("runs", offer.Finished, make([]byte, 10_000))
	for _, id := range []string{"waits", "offered"} {
		result, waited := w.ask(Action{Wait: id})
		_, cancelled := w.ask(Action{Cancel: id})
		w.pass(time.Second)
		require.NoError(t, *cancelled, id)
		require.NoError(t, *waited)
		require.Equal(t, offer.Killed, result.Result.State)
		require.NotContains(t, w.store, jobPrefix+id)
	}
	w.limit = 0
	w.pass(time.Second)
	w.check()
	require.Empty(t, w.running)
	require.Zero(t, w.q.open)
}

func TestShortened(t *testing.T) {
	w := newWorld(t)
	w.cfg.KeepCount = 1
	w.lead()
	for _, id := range []string{"a", "b"} {
		w.pass(2 * time.Minute)
		w.must(Action{}, function(id, "f", ""))
		w.report(offer.TaskID(id), offer.Finished, nil)
		w.settle()
	}
	w.pass(sweepEvery)
	require.Equal(t, Shortened{Kept: 2 * time.Minute, Promised: time.Hour}, w.shortened)
	w.pass(message.ProblemEventTime + sweepEvery)
	require.Zero(t, w.shortened)
}

func TestShare_FollowsTheLimit(t *testing.T) {
	usual := Share{MiB: 64, PoolMiB: 160, Scales: true}
	require.Equal(t, allowance{256 << 20, 640 << 20, 1 << 20}, usual.scaled(1<<30))
	require.Equal(t, allowance{64 << 20, 160 << 20, 1 << 20}, usual.scaled(256<<20))
	require.Equal(t, allowance{4 << 20, 10 << 20, 64 << 10}, usual.scaled(16<<20))
	require.Equal(t, usual.scaled(256<<20), usual.scaled(0))
	for _, limit := range []int64{16 << 20, 1 << 30} {
		require.EqualValues(t, 8<<20, Share{MiB: 8}.scaled(limit).own, "a cap of the policy stays")
	}
}

// A new leader does not know the store's limit, and must not refuse by the default.
func TestShare_ReadsTheLimitBeforeItRefuses(t *testing.T) {
	w := newColdWorld(t, 0)
	w.storeLimit = 2 * defaultStoreMiB << 20
	submit := func(i int) error {
		share := &Share{Names: []string{"f"}, MiB: 1, Scales: true}
		_, err := w.ask(Action{Share: share}, function(fmt.Sprint("j", i), "f", strings.Repeat("1", 200_000)))
		return *err
	}
	for i := range 10 {
		w.lead()
		require.NoError(t, submit(i), i)
	}
	require.ErrorContains(t, submit(10), "store_mib: 2")
}
