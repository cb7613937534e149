package queue

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// newSmallWorld has memory for a few hundred jobs.
func newSmallWorld(t *testing.T) *world {
	w := newWorld(t)
	w.total, w.cfg.Window = 1, 1
	w.cfg.Memory, w.cfg.HotBytes = 600_000, 20_000
	w.lead()
	return w
}

func (w *world) setPaused(name string, op Op) { w.must(Action{Admin: &Admin{Op: op, ID: name}}) }

// fill submits jobs until one is refused, and returns their number and the error.
func (w *world) fill(a Action, task func(id string) core.Task) (int, error) {
	for n := 0; ; n++ {
		require.Less(w.t, n, 2000, "nothing is refused")
		if _, err := w.ask(a, task(fmt.Sprint("j", w.q.seq))); *err != nil {
			return n, *err
		}
	}
}

// work answers each attempt until no job is open or the time is over. Nil stands for a success.
func (w *world) work(d time.Duration, answer func(j *record) []byte) {
	for end := w.now.Add(d); w.q.open > 0 && w.now.Before(end); w.pass(time.Second) {
		w.answerAttempts(math.MaxInt, answer)
	}
	w.check()
}

func (w *world) answerAttempts(n int, answer func(j *record) []byte) {
	w.terse = true
	for ; n > 0 && len(w.running) > 0; n-- {
		id := slices.Min(slices.Collect(maps.Keys(w.running)))
		name, _, _ := strings.Cut(string(id), ".")
		j := w.q.jobs[name]
		if report := answer(j); report != nil {
			w.report(id, offer.Failed, report)
		} else if j.isStep() && w.q.index.childrenOf(name) == nil {
			w.report(id, offer.Finished, w.stepResult)
		} else {
			w.report(id, offer.Finished, nil)
		}
		w.settle()
		require.LessOrEqual(w.t, w.q.ledger.account.total(), w.cfg.Memory)
	}
}

func TestMemory_EndedJobsNeverStopSubmissions(t *testing.T) {
	testenv.Integration(t) // slow
	w := newSmallWorld(t)
	w.runUnread("failure", "", offer.Failed)
	var ends []time.Time
	for i := 0; w.now.Sub(w.start) < 5*w.cfg.KeepAtLeast; i++ {
		require.Less(t, w.runUnread(fmt.Sprint(i), "", offer.Finished), 2*time.Second)
		w.request(Action{Wait: fmt.Sprint(i)}, nil, func(Answer, error) {})
		require.Less(t, w.q.ledger.account.total(), w.cfg.Memory)
		ends = append(ends, w.now)
		oldestYoung := slices.IndexFunc(ends, func(end time.Time) bool { return w.now.Sub(end) < w.cfg.KeepAtLeast })
		require.NotNil(t, w.q.jobs[fmt.Sprint(oldestYoung)], "a young record has expired")
	}
	require.Greater(t, len(ends), 1200)
	require.NotNil(t, w.q.jobs["failure"])
	require.Equal(t, w.cfg.KeepFor, w.shortened.Promised)
	require.Zero(t, w.memoryLow)
}

// Each workflow needs two rounds of children, so memory that is shared evenly would let none end.
func TestMemory_WorkflowsEndOneByOne(t *testing.T) {
	testenv.Integration(t) // slow
	w := newSmallWorld(t)
	w.setPaused("first", Pause)
	w.must(Action{}, calls("flow", 80)...)
	answer := func(j *record) []byte {
		for _, round := range []string{"first", "second"} {
			if j.name() == "flow" && w.q.jobs.childByKey(j, round+"0") == nil {
				return suspension(t, calls(round, 10)...)
			}
		}
		return nil
	}
	w.work(10*time.Minute, answer)
	require.Positive(t, w.memoryLow.Stalled)
	require.True(t, w.memoryLow.Refusing)
	require.Contains(t, w.q.why(w.q.jobs["flow79"]), "memory")

	w.lead()
	w.work(time.Minute, answer)
	w.setPaused("first", Unpause)
	w.work(5*time.Minute, answer)
	require.Zero(t, w.q.open)
	w.pass(sweepEvery)
	require.Zero(t, w.memoryLow)
}

func TestMemory_AFullBacklogEnds(t *testing.T) {
	testenv.Integration(t) // slow
	failure := envelope.Report{Kind: envelope.Error, Text: strings.Repeat("e", 3000)}.Encode()
	sleepOnce := func(j *record) []byte {
		if j.flow() == nil {
			return sleepFor(time.Minute)
		}
		return nil
	}
	for name, c := range map[string]struct {
		edit   func(*core.Task)
		answer func(*record) []byte
	}{
		"errors":           {func(t *core.Task) { t.Retry = &core.Retry{Failures: 3} }, func(*record) []byte { return failure }},
		"sleepers":         {func(*core.Task) {}, sleepOnce},
		"limited sleepers": {func(t *core.Task) { t.Limit = &core.Limit{Key: "k", Running: 1} }, sleepOnce},
		"arrays":           {func(t *core.Task) { t.Array = &core.Array{Last: 299} }, func(*record) []byte { return nil }},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSmallWorld(t)
			w.setPaused("f", Pause)
			_, err := w.fill(Action{}, func(id string) core.Task {
				task := function(id, "f", "")
				c.edit(&task)
				return task
			})
			require.ErrorIs(t, err, w.cfg.ErrMemory)
			w.setPaused("f", Unpause)
			w.work(time.Hour, c.answer)
			require.Zero(t, w.q.open)
			_, err = w.submitAndWait("again", "")
			require.NoError(t, err)
		})
	}
}

func TestMemory_StartAboveTheBudget(t *testing.T) {
	w := newSmallWorld(t)
	w.setPaused("f", Pause)
	w.must(Action{}, calls("f", 300)...)
	w.cfg.Memory /= 4
	w.lead()
	require.True(t, w.memoryLow.Refusing)
	_, err := w.submitAndWait("new", "")
	require.ErrorIs(t, err, w.cfg.ErrMemory)
	w.must(Action{}, calls("f", 1)...)
	w.must(Action{Cancel: "f7"})
	require.Len(t, w.must(Action{Admin: &Admin{Op: List, Query: job.Query{Limit: 5}}}).Details.Jobs, 5)

	w.cfg.Memory *= 2 // only for the check in work
	w.setPaused("f", Unpause)
	w.work(time.Hour, func(*record) []byte { return nil })
	require.Zero(t, w.q.open)
}

func TestMemory_RefusalsNameTheirCause(t *testing.T) {
	w := newWorld(t)
	w.lead()
	w.must(Action{}, calls("f", 100)...)
	w.endAll(offer.Finished, nil)
	refuse := func(why StoreResult, want error) (kept int) {
		w.shortage = why
		_, err := w.submitAndWait("new", "")
		require.ErrorIs(t, err, want)
		w.pass(time.Second)
		return len(w.q.jobs)
	}
	require.Equal(t, 100, refuse(LowMemory, w.cfg.ErrMemory), "all are young")
	w.pass(w.cfg.KeepAtLeast)
	require.Equal(t, 100, refuse(LowDisk, w.cfg.ErrDisk))
	w.step(Resized{256 << 20})
	require.Equal(t, 100, refuse(Full, w.cfg.ErrFull), "other stores are the cause")
	require.InDelta(t, 90, refuse(LowMemory, nil), 9, "a batch gives way")
}

func TestShare_BoundsMemory(t *testing.T) {
	w := newSmallWorld(t)
	for _, tenant := range []string{"a", "b"} {
		share := &Share{Names: []string{tenant}, MiB: 64, PoolMiB: 160, Scales: true}
		n, err := w.fill(Action{Share: share}, func(id string) core.Task {
			task := script(id, 3000)
			task.Task.Name, task.Held = tenant, true
			return task
		})
		require.ErrorContains(t, err, "of the launcher's memory")
		require.Greater(t, n, 10)
	}
	w.must(Action{}, script("operator", 3000))
}

func TestShare_BoundsPauses(t *testing.T) {
	testenv.Integration(t) // slow
	w := newWorld(t)
	w.lead()
	for tenant, want := range []int{250, 250, 250, 125, 0} {
		share, paused := &Share{Names: []string{fmt.Sprint(tenant, "-*")}}, 0
		for i := range 260 {
			if _, err := w.ask(Action{Share: share, Admin: &Admin{Op: Pause, ID: fmt.Sprint(tenant, "-", i)}}); *err == nil {
				paused++
			}
		}
		require.Equal(t, want, paused)
	}
	w.setPaused("operator", Pause)
}

func TestCold_ResumingParentsFetchWhatFits(t *testing.T) {
	w := newColdWorld(t, 100)
	w.must(Action{}, calls("flow", 3)...)
	w.endAll(offer.Failed, suspension(t, calls("step", 30)...))
	w.setPaused("flow", Pause)
	w.endAll(offer.Finished, make([]byte, 50_000))
	w.readFault = "slow"
	w.setPaused("flow", Unpause)
	require.Equal(t, 10, len(w.q.values.wanted)+len(w.q.values.inFlight))

	w.readFault = ""
	w.settle()
	require.Len(t, w.running, 3)
	head, _ := envelope.Split(w.running["flow2.2"].Data)
	a, err := envelope.ParseAttempt(head)
	require.NoError(t, err)
	for i, o := range a.Children {
		require.Equal(t, i >= 10, o.Omitted)
		require.Equal(t, i < 10, len(o.Data) == 50_000)
	}
}

// A failed step keeps its workflow's record, which may be far larger than its own.
func TestMemory_HandledFailuresGiveWay(t *testing.T) {
	w := newSmallWorld(t)
	for i := range 150 {
		flow := function(fmt.Sprint("flow", i), "flow", "")
		flow.Headers = map[string]string{"trace": strings.Repeat("x", 4000)}
		w.must(Action{}, flow)
		w.endAll(offer.Failed, suspension(t, calls("step", 1)...))
		w.endAll(offer.Failed, nil)
		w.endAll(offer.Finished, nil)
		require.Zero(t, w.q.open)
		if i%10 == 0 {
			w.lead()
		}
		w.pass(w.cfg.KeepAtLeast)
	}
}
