package queue

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// newCrowdedWorld has a store of this size, in which 20 failed calls take about 100 kB.
func newCrowdedWorld(t *testing.T, limit int) *world {
	w := newWorld(t)
	w.limit = limit
	w.cfg.Memory, w.cfg.KeepFor = unlimited, w.cfg.KeepFailedFor
	w.lead()
	w.step(Resized{Limit: int64(limit)})
	w.runAs("", calls("owed", 20), failWithStack(4000))
	w.pass(2 * w.cfg.KeepAtLeast)
	return w
}

// finishWithResults runs calls whose results take 10 kB each.
func (w *world) finishWithResults(name string, n int) {
	for _, task := range calls(name, n) {
		require.NoError(w.t, w.submitAs("", task))
		w.endAll(offer.Finished, []byte(strings.Repeat("1", 10_000)))
		w.pass(2 * w.cfg.KeepAtLeast)
	}
}

func TestStoreRoom_SuccessesGoBeforeFailures(t *testing.T) {
	w := newCrowdedWorld(t, 400_000)
	w.finishWithResults("f", 60)
	require.Nil(t, w.q.jobs["f0"])
	require.Equal(t, 20, w.retryAll("owed"))
}

func TestStoreRoom_ABacklogLeavesFailuresHalf(t *testing.T) {
	for limit, allStay := range map[int]bool{400_000: true, 140_000: false} {
		w := newCrowdedWorld(t, limit)
		w.setPaused("f", Pause)
		for i := 0; w.submitAs("", function(fmt.Sprint("f", i), "f", strings.Repeat("i", 5000))) == nil; i++ {
		}
		require.Equal(t, allStay, w.q.retention.failed.count == 20, "limit %d", limit)
	}
}

func TestStoreRoom_ExpiredFailuresAreReported(t *testing.T) {
	w := newCrowdedWorld(t, 200_000)
	w.must(Action{}, calls("f", 3)...)
	w.endAll(offer.Finished, []byte(strings.Repeat("1", 50_000)))
	w.pass(sweepEvery + time.Second)

	require.Zero(t, w.q.open, "failures never hold back accepted work")
	require.Less(t, w.q.retention.failed.count, 20)
	require.Positive(t, w.q.retention.failed.count, "nor do more go than it needs")
	require.Equal(t, 20-w.q.retention.failed.count, w.memoryLow.Expired)
}

// newPaddedWorld has a store of this size, in which submissions need their padding.
func newPaddedWorld(t *testing.T, limit int) *world {
	w := newWorld(t)
	w.cfg.Memory, w.cfg.KeepFor = unlimited, 24*time.Hour
	w.total, w.padded, w.terse = 1000, true, true
	w.setLimit(limit)
	w.lead()
	return w
}

// runAndRead runs a batch of calls, reads their results, and lets those grow old.
func (w *world) runAndRead(name string, n, resultBytes int) {
	w.must(Action{}, calls(name, n)...)
	for w.q.open > 0 {
		w.endAll(offer.Finished, []byte(strings.Repeat("1", resultBytes)))
		w.pass(time.Second)
	}
	for i := range n {
		w.request(Action{Wait: fmt.Sprint(name, i)}, nil, func(_ Answer, err error) { require.NoError(w.t, err) })
	}
	w.pass(2 * w.cfg.KeepAtLeast)
}

// The results of one batch use the padding, and take more room than the deletions of one commit free.
func TestStoreRoom_OldResultsMakeRoom(t *testing.T) {
	for name, next := range map[string]int{"for a batch": 1000, "for one job": 1} {
		t.Run(name, func(t *testing.T) {
			w := newPaddedWorld(t, 2<<20)
			for round := range 5 {
				w.runAndRead(fmt.Sprint("small", round, "-"), 1000, 1)
			}
			w.runAndRead("large", 1000, 400)
			w.runAndRead("next", next, 1)

			require.Nil(t, w.q.jobs["small0-0"], "the store was never full")
			require.NotNil(t, w.q.jobs["large0"], "more results went than needed")
		})
	}
}

func TestStoreRoom_ABatchThatNeverFitsCostsFewResults(t *testing.T) {
	w := newPaddedWorld(t, 2<<20)
	for round := range 4 {
		w.runAndRead(fmt.Sprint("small", round, "-"), 1000, 1)
	}
	before := len(w.q.jobs)

	huge := calls("huge", 10)
	for i := range huge {
		huge[i].Task.Data = []byte(strings.Repeat("i", 95_000))
	}
	_, err := w.ask(Action{}, huge...)
	require.ErrorIs(t, *err, w.cfg.ErrFull)
	require.GreaterOrEqual(t, len(w.q.jobs), before-commitChanges)
}

func TestStoreRoom_ARefusedBatchLeavesNoPadding(t *testing.T) {
	w := newPaddedWorld(t, 512<<10)
	_, err := w.ask(Action{}, calls("many", 600)...)
	require.ErrorIs(t, *err, w.cfg.ErrFull)
	w.runAndRead("few", 10, 1)
}

// newSharedStore has a store of this size, in which tenant b has five failed jobs. Steps return 50 kB.
func newSharedStore(t *testing.T, limit int) *world {
	w := newWorld(t)
	w.cfg.Memory, w.cfg.KeepAtLeast = unlimited, 10*time.Second
	w.stepResult = []byte(strings.Repeat("1", 50_000))
	w.setLimit(limit)
	w.lead()
	w.runAs("b", calls("owed", 5), failWithStack(500))
	w.pass(w.cfg.KeepAtLeast)
	return w
}

// setLimit changes the store's limit, and does not tell the leader.
func (w *world) setLimit(bytes int) {
	w.limit, w.storeLimit, w.cfg.StoreLimit = bytes, int64(bytes), int64(bytes)
}

// admitOther requires that tenant b can submit a job of a fiftieth of the store.
func (w *world) admitOther() {
	other := function(fmt.Sprint("other", w.q.seq), "other", strings.Repeat("i", w.limit/50))
	other.Held = true
	require.NoError(w.t, w.submitAs("b", other))
	w.must(Action{Cancel: string(other.Task.ID)})
	w.must(Action{Forget: string(other.Task.ID)})
}

// storeHogs each store several times as much as a store of 2 MiB holds, in branches that fit a share.
func storeHogs(w *world, random *rand.Rand) []hog {
	plain := func(*core.Task) {}
	flat := w.tree(2, 3+random.IntN(2))
	return []hog{
		{name: "workflows", edit: plain, answer: flat},
		{name: "nested workflows", edit: plain, answer: w.tree(1, 2, 3+random.IntN(3))},
		{name: "arrays of workflows", edit: func(t *core.Task) { t.Array = &core.Array{Last: 1} }, answer: w.tree(1, 4)},
		{name: "steps that sleep", edit: plain, answer: func(j *record) []byte {
			if j.isStep() && j.flow() == nil {
				return sleepFor(5 * time.Second)
			}
			return flat(j)
		}},
		{name: "workflows that fail", edit: plain, answer: func(j *record) []byte {
			if report := flat(j); report != nil || j.isStep() {
				return report
			}
			return envelope.Report{Kind: envelope.Error, Permanent: true}.Encode()
		}},
	}
}

// In a small store and through takeovers, the results of one tenant's steps never have another tenant
// refused, and do not cost it its failures. All work ends.
func TestHistories_SmallStore(t *testing.T) {
	eachSeed(t, 1, 15, func(seed uint64, random *rand.Rand) {
		w := newSharedStore(t, 2<<20+random.IntN(1<<20))
		all := storeHogs(w, random)
		h := all[seed%uint64(len(all))]
		t.Run(fmt.Sprint(seed, " ", h.name), func(t *testing.T) {
			w.t, w.total, w.cfg.HotBytes = t, 1+random.IntN(100), int64(random.IntN(2))*100_000
			w.lead()
			for _, task := range calls("hog", 20) {
				h.edit(&task)
				require.NoError(t, w.submitAs("a", task))
			}

			for round := 0; w.q.open > 0; round++ {
				require.Less(t, round, 500, "the work does not end")
				w.answerAttempts(1+random.IntN(30), h.answer)
				w.pass(time.Second)
				if random.IntN(15) == 0 {
					w.lead()
				}
				w.admitOther()
				w.check()
			}
			require.Equal(t, 5, w.retryAll("owed"))
		})
	})
}

func TestStoreRoom_ABranchBeyondTheReserveWaitsForAHigherLimit(t *testing.T) {
	for name, raise := range map[string]func(*world){
		"of the store": func(w *world) { w.setLimit(8 << 20) },
		"of the tenant": func(w *world) {
			task := function("more", "more", "")
			task.Role = "a"
			w.stepResult = nil // the store itself is still too small
			w.must(Action{Share: &Share{Names: []string{"*"}, Roles: []string{"a"}, MiB: 2}}, task)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newSharedStore(t, 2<<20)
			require.NoError(t, w.submitAs("a", function("wide", "wide", "")))
			w.work(time.Minute, w.tree(1, 60))
			w.admitOther()
			require.Equal(t, []string{"a"}, w.memoryLow.OverStore)
			require.Contains(t, w.q.why(w.q.jobs["wide:d0r0-59"]), "share of the store")

			raise(w)
			w.work(time.Minute, w.tree(0))
			require.Zero(t, w.q.open)
			require.Equal(t, 5, w.retryAll("owed"))
		})
	}
}

func TestStoreRoom_ATenantsSchedulesWaitForItsShare(t *testing.T) {
	w := newSharedStore(t, 2<<20)
	w.setPaused("f", Pause)
	p := &job.Periodic{Name: "p", Every: time.Second, Task: function("", "f", strings.Repeat("i", 40_000))}
	p.Task.Role = "a"
	w.must(Action{Admin: &Admin{Op: SetPeriodic, Periodic: p, Owner: &Owner{Name: "a"}}})
	w.pass(time.Minute)

	w.admitOther()
	require.Equal(t, []string{"a"}, w.memoryLow.OverStore)
}

// A new leader may read too low a limit, until every master has reported.
func TestStoreRoom_ALowLimitAloneExpiresNoFailure(t *testing.T) {
	w := newSharedStore(t, 2<<20)
	w.cfg.StoreLimit = 1000
	w.lead()
	w.pass(time.Minute)
	require.Equal(t, 5, w.retryAll("owed"))
}

func TestStoreRoom_StepsBehindLongOnesAreAProblem(t *testing.T) {
	w := newSharedStore(t, 2<<20)
	require.NoError(t, w.submitAs("a", function("wide", "wide", "")))
	w.answerAttempts(1, w.tree(1, 60))
	w.pass(reserveIdle / 2)
	require.Zero(t, w.memoryLow, "a short wait is none")

	require.NoError(t, w.submitAs("a", function("more", "more", "")))
	require.Contains(t, w.running, offer.TaskID("more"), "unknown results hold back no call")
	w.pass(reserveIdle)
	require.Equal(t, MemoryLow{OverStore: []string{"a"}}, w.memoryLow)
}

// Earlier releases stored no shares, and did not bound steps.
func TestStoreRoom_ATenantMayStartBeyondItsReserve(t *testing.T) {
	w := newSharedStore(t, 2<<20)
	task := function("wide", "wide", "")
	task.Role = "a"
	w.total = 1
	w.lead()
	w.must(Action{}, task)
	w.answerAttempts(32, w.tree(1, 35))
	jobs := len(w.q.jobs)

	w.store[sharePrefix+"a"] = []byte("64")
	w.lead()
	w.work(time.Minute, succeed)
	require.Len(t, w.q.jobs, jobs)
	require.Equal(t, MemoryLow{OverStore: []string{"a"}}, w.memoryLow)

	w.setLimit(4 << 20)
	w.work(time.Minute, succeed)
	require.Zero(t, w.q.open)
}

func TestStoreRoom_ATenantsFailuresGiveWayToItsOwnWork(t *testing.T) {
	w := newSharedStore(t, 2<<20)
	steps := w.tree(1, 4)
	failAtTheEnd := func(j *record) []byte {
		if report := steps(j); report != nil || j.isStep() {
			return report
		}
		return failWithStack(0)(j)
	}
	for _, task := range calls("f", 8) {
		require.NoError(t, w.submitAs("a", task))
		w.work(time.Minute, failAtTheEnd)
	}
	w.pass(sweepEvery)

	require.Zero(t, w.q.open)
	require.Positive(t, w.memoryLow.Expired)
	require.Equal(t, 8-w.memoryLow.Expired, w.retryAll("f"))
	require.Equal(t, 5, w.retryAll("owed"))
}

// The older failures stay, although the workflows have ended only a moment ago.
func TestStoreRoom_SpentStepsGiveWayAtAnyAge(t *testing.T) {
	w := newSharedStore(t, 2<<20)
	for _, task := range calls("f", 12) {
		require.NoError(t, w.submitAs("", task))
		w.answerAttempts(8, w.tree(1, 6))
	}
	require.Zero(t, w.q.open)
	require.Equal(t, 5, w.retryAll("owed"))
}

// The masters lower the limit for as long as one of them is short of memory or disk space.
func TestStoreRoom_AFallenLimitSparesAcceptedWork(t *testing.T) {
	fall := func(w *world) {
		w.setLimit(2 << 20)
		w.step(Resized{w.storeLimit})
	}

	// A new leader reads a low limit for as long as a master is down.
	takeOver := func(w *world) {
		w.setLimit(2 << 20)
		w.lead()
	}

	for name, event := range map[string]func(*world){"failed jobs stay": fall, "also under a new leader": takeOver} {
		t.Run(name, func(t *testing.T) {
			w := newSharedStore(t, 8<<20)
			for i := range 9 {
				w.runAs("a", []core.Task{function(fmt.Sprint("large", i), "large", strings.Repeat("i", 100_000))}, failWithStack(0))
			}
			w.pass(w.cfg.KeepAtLeast)

			event(w)
			w.runAs("a", calls("next", 1), succeed)
			require.Equal(t, 9, w.retryAll("large"))
		})
	}

	t.Run("a workflow ends", func(t *testing.T) {
		w := newSharedStore(t, 8<<20)
		w.total = 1
		w.lead()
		require.NoError(t, w.submitAs("a", function("wide", "wide", "")))
		rounds := w.tree(4, 8)
		w.answerAttempts(2, rounds)

		fall(w)
		w.work(time.Minute, rounds)
		require.Zero(t, w.q.open)
	})
}

// These values are fixtures of the stored format.
func TestStoreRoom_StoredSharesLoad(t *testing.T) {
	for value, peak := range map[string]int64{"128": 2 << 20, "128 8388608": 8 << 20} {
		w := newSharedStore(t, 2<<20)
		w.store[sharePrefix+"b"] = []byte(value)
		w.lead()
		require.Equal(t, 128, w.q.ledger.byRole["b"].mib)
		require.Equal(t, peak, w.q.ledger.peakLimit)
	}
}

// A real commit takes time, so submissions arrive while results are written.
func TestStoreRoom_SpentStepsRefuseNobodyWhileCommitsAreSlow(t *testing.T) {
	eachSeed(t, 1, 9, func(seed uint64, random *rand.Rand) {
		w := newSharedStore(t, 8<<20)
		w.stepResult = w.stepResult[:40_000]
		for _, task := range calls("hog", 17) {
			require.NoError(t, w.submitAs("a", task))
		}

		w.slowStore = true
		steps := w.tree(1, 20)
		hog := w.q.ledger.byRole["a"]
		for round := 0; hog.account.open() > 0; round++ {
			require.Less(t, round, 2000, "the work does not end")
			if w.q.journal.full || random.IntN(20) == 0 {
				other := function(fmt.Sprint("other", round), "other", "")
				other.Role, other.Held = "b", true
				w.request(Action{Share: shareOfRole("b")}, []Spec{{Task: &other}}, func(_ Answer, err error) {
					require.NoError(t, err, "seed %d, with %d bytes of steps", seed, w.q.retention.steps.bytes)
				})
			}

			w.answerAttempts(1+random.IntN(8), steps)
			if w.inFlight != nil {
				w.finishCommit()
			}
			w.pass(100 * time.Millisecond)
		}
	})
}
