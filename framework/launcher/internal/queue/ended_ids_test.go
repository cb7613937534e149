package queue

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// forgetfulWorld keeps the record of the last job only.
func forgetfulWorld(t *testing.T, configure ...func(*world)) *world {
	w := newWorld(t)
	w.cfg.KeepCount, w.cfg.KeepAtLeast, w.terse = 1, 0, true
	for _, f := range configure {
		f(w)
	}
	w.lead()
	return w
}

// runMany runs the jobs PREFIX0, PREFIX1 and so on to their end.
func (w *world) runMany(prefix string, n int, edit func(*core.Task)) {
	for first := 0; first < n; first += 50 {
		var tasks []core.Task
		for i := first; i < min(first+50, n); i++ {
			task := function(fmt.Sprint(prefix, i), "f", "")
			if edit != nil {
				edit(&task)
			}
			tasks = append(tasks, task)
		}
		w.must(Action{}, tasks...)
		w.endAll(offer.Finished, nil)
		w.pass(time.Second)
	}
}

// pushOut makes the records of all earlier jobs go.
func (w *world) pushOut() {
	w.pass(time.Second)
	id := fmt.Sprint("filler-", w.q.seq)
	w.must(Action{RandomIDs: true}, function(id, "f", ""))
	w.report(offer.TaskID(id), offer.Finished, nil)
	w.settle()
	w.pass(2 * time.Minute)
}

func (w *world) storedIDBytes() (n int) {
	for key, value := range w.store {
		if strings.HasPrefix(key, idsPrefix) {
			n += len(value)
		}
	}
	return n
}

func TestIDs_ARepeatedGraph(t *testing.T) {
	w := forgetfulWorld(t)
	first, second := function("first", "f", ""), function("second", "f", "")
	second.After = []string{"first"}
	w.must(Action{}, first)
	w.endAll(offer.Finished, nil)
	w.pushOut()

	_, err := w.ask(Action{}, first, second)
	require.ErrorIs(t, *err, ErrResultExpired, "its dependency may have failed")

	w.must(Action{}, first, function("other", "f", ""))
	require.Len(t, w.running, 1)
	require.Contains(t, w.running, offer.TaskID("other"))
}

func TestIDs_ARepeatNeedsNoRoom(t *testing.T) {
	w := forgetfulWorld(t, func(w *world) { w.cfg.Core.MaxTasks = 1 })
	w.runMany("a", 1, nil)
	w.pushOut()
	w.must(Action{}, function("open", "f", ""))
	w.storeFull = true
	w.must(Action{}, function("a0", "f", ""))
}

func TestIDs_WhichJobsLeaveAHash(t *testing.T) {
	p := newPlayer(t)
	p.run("start count=1\nset_periodic p every=1m\npass for=1m\ndelete_periodic p")
	p.must(Action{RandomIDs: true}, function("random", "f", ""))
	p.run("takeover") // the marks are stored
	require.Len(t, p.running, 2)
	p.endAll(offer.Finished, nil)

	p.run("submit parent,approved,monthly,account")
	p.act("parent", "suspend children=x")
	p.run("finish parent:x\nsend approved signal=s id=1\nsend account signal=s id=1")
	p.act("approved", "suspend workflow=1 wait=w signal=s")
	p.act("account", "suspend workflow=1 wait=w signal=s", "suspend workflow=1 next=1")
	p.act("monthly", "suspend workflow=1 next=1")
	p.pass(2 * time.Second)
	require.Len(t, p.running, 4)
	p.endAll(offer.Finished, nil)
	p.pushOut()
	p.pushOut()

	require.Len(t, p.q.jobs, 1)
	for _, id := range []string{"parent", "approved", "monthly"} {
		require.True(t, p.q.isRemembered(id), id)
	}
	require.Len(t, p.q.ids.blockOf, 3)

	// The manual's signalOrStart opens the account again.
	require.Contains(t, p.run("send account signal=s id=2"), "no such task")
	require.Contains(t, p.run("submit account"), "launch account")
}

// Whatever has become of a job's record, a repeat of its submission is recognized.
func TestIDs_RecognizeEveryKindOfJob(t *testing.T) {
	for name, c := range map[string]struct{ options, then string }{
		"cold input": {"input=x times=20000", "takeover"},
		"group":      {"group=2", "takeover"},
		"array":      {"last=2", "takeover"},
		"options":    {"label=l header=h key=k running=1 retries=2 deadline=1h start=1s", "takeover"},
		"dependent":  {"after=first", "takeover"},
		"updated":    {"priority=1", "update a priority=2\ntakeover"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t)
			p.cfg.HotBytes = 1
			p.run("start count=1\nsubmit first\nsubmit a " + c.options + "\n" + c.then)
			for p.q.open > 0 {
				p.pass(time.Second)
				p.endAll(offer.Finished, nil)
			}
			p.run("takeover")
			p.pushOut()
			p.pushOut()
			require.True(t, p.q.isRemembered("a"))
			require.Equal(t, "submit a: ok\n", p.run("submit a "+c.options))
			require.Contains(t, p.run("submit a "+c.options+" retries=7"), ErrIDReused.Error())
		})
	}
}

func TestIDs_ForgetOvertakesAnExpiry(t *testing.T) {
	for _, inFlight := range []bool{false, true} {
		w := forgetfulWorld(t)
		w.runMany("a", 1, nil)
		w.must(Action{}, function("b", "f", ""))
		w.endAll(offer.Finished, nil)
		w.slowStore = true
		if inFlight {
			w.pass(time.Second)
		}
		require.True(t, w.q.jobs["a0"].deleting)
		require.Equal(t, inFlight, w.inFlight != nil)

		_, err := w.ask(Action{Forget: "a0"})
		w.slowStore = false
		w.settle()
		require.NoError(t, *err)
		w.lead()
		w.must(Action{}, function("a0", "f", ""))
		require.Contains(t, w.running, offer.TaskID("a0"))
	}
}

func TestIDs_ForgetWaitsForTheStore(t *testing.T) {
	w := forgetfulWorld(t)
	w.runMany("a", 2, nil)
	w.slowStore = true
	_, first := w.ask(Action{Forget: "a0"})
	_, second := w.ask(Action{Forget: "a0"})
	require.EqualError(t, *first, "no answer")
	require.EqualError(t, *second, "no answer")

	w.slowStore = false
	w.settle()
	require.NoError(t, *first)
	require.NoError(t, *second)
}

// A store may lack the fence, because older launchers deleted it and then left stale hashes.
func TestIDs_AreVoidWithoutTheirFence(t *testing.T) {
	w := forgetfulWorld(t)
	w.runMany("a", 2, nil)
	delete(w.store, idsFenceKey)
	staleKey := idsPrefix + "0"
	stale := w.store[staleKey]
	w.lead()
	require.False(t, w.q.isRemembered("a0"))

	w.pushOut()
	require.NotContains(t, w.store, staleKey)
	w.store[staleKey] = stale // as if the new fence had been stored first
	w.lead()
	require.False(t, w.q.isRemembered("a0"))
	require.True(t, w.q.isRemembered("a1"))
}

func TestIDs_TheLargestRoleLosesItsOldest(t *testing.T) {
	const limit = 1000
	for name, bound := range map[string]func(*world){
		"memory": func(w *world) { w.cfg.Memory = limit * idBytes * idsMemoryShare },
		"store":  func(w *world) { w.cfg.StoreLimit = limit * storedIDBytes * idsStoreShare },
	} {
		t.Run(name, func(t *testing.T) {
			w := forgetfulWorld(t, bound)
			w.runMany("quiet", 200, func(task *core.Task) { task.Role = "quiet" })
			w.runMany("early", 500, nil)
			w.pass(10 * time.Minute)
			require.Zero(t, w.idsForgotten)

			w.runMany("late", 500, nil)
			w.pass(sweepEvery)
			require.InDelta(t, 10*time.Minute, w.idsForgotten.Kept, float64(time.Minute))
			w.lead()
			require.InDelta(t, limit-blockWeight/2, len(w.q.ids.blockOf), blockWeight/2+10)
			for id, want := range map[string]bool{"quiet0": true, "early0": false, "early499": true, "late0": true} {
				require.Equal(t, want, w.q.isRemembered(id), id)
			}

			w.pass(2 * w.cfg.KeepFor)
			require.Zero(t, w.idsForgotten)
			require.Zero(t, w.storedIDBytes())
			require.Zero(t, w.q.ids.roles.Len())
		})
	}
}

func TestIDs_AWrongClockFreesNone(t *testing.T) {
	p := newPlayer(t)
	p.run("start count=1\nsubmit a\nfinish a")
	p.pushOut()
	p.run("takeover clock=1000h\npass for=1m")
	require.True(t, p.q.isRemembered("a"))
}

// The store does not say what its limit is.
func TestIDs_DoNotFillASmallStore(t *testing.T) {
	w := forgetfulWorld(t, func(w *world) { w.limit = 40 << 10 })
	w.runMany("a", 3000, nil)
	require.True(t, w.idsForgotten.Active)
}

func largeStore(w *world) { w.cfg.StoreLimit = 1 << 30 }

func TestIDs_DoNotHoldUpDeletionsInAFullStore(t *testing.T) {
	w := forgetfulWorld(t, largeStore)
	w.runMany("a", 1, nil)
	w.must(Action{}, function("b", "f", ""))
	w.endAll(offer.Finished, nil)
	w.storeFull = true
	w.pass(time.Second)
	require.NotContains(t, w.store, jobPrefix+"a0")
	require.True(t, w.q.isRemembered("a0"))

	w.storeFull = false
	w.must(Action{}, function("c", "f", ""))
	w.lead()
	require.True(t, w.q.isRemembered("a0"))
}

// Each role has blocks of its own, and a commit takes only so many.
func TestIDs_AreStoredWithTheirDeletions(t *testing.T) {
	const jobs = 3 * commitBlocks
	w := forgetfulWorld(t, func(w *world) { w.cfg.KeepCount = jobs })
	w.runMany("a", jobs, func(task *core.Task) { task.Role = string(task.Task.ID) })
	w.cfg.KeepCount, w.slowStore = 1, true
	for range 3 {
		require.Less(t, len(w.q.ids.blockOf), jobs-1)
		w.lead()
		w.pass(time.Second)
		w.finishCommit()
	}
	w.lead()
	require.Len(t, w.q.jobs, 1)
	require.Len(t, w.q.ids.blockOf, jobs-1)
}

func TestIDs_AForgetInAFullStoreIsStored(t *testing.T) {
	w := forgetfulWorld(t, largeStore, func(w *world) { w.cfg.KeepAtLeast = time.Minute })
	w.runMany("a", 1, nil)
	w.pushOut()
	w.runMany("young", 2, nil) // so that the hashes do not give way
	w.storeFull = true
	_, err := w.ask(Action{Forget: "a0"})
	require.EqualError(t, *err, "no answer")

	w.storeFull = false
	w.pass(time.Second)
	require.NoError(t, *err)
	w.lead()
	require.False(t, w.q.isRemembered("a0"))
}

func TestIDs_GiveWayToAResultOnlyIfNoRecordWill(t *testing.T) {
	for _, hasYoungRecord := range []bool{false, true} {
		w := forgetfulWorld(t, largeStore, func(w *world) { w.cfg.KeepAtLeast = time.Minute })
		w.runMany("a", 500, nil)
		w.pushOut()
		w.must(Action{}, function("open", "f", ""))
		if hasYoungRecord {
			w.must(Action{}, function("young", "f", ""))
			w.report("young", offer.Finished, make([]byte, 5000))
			w.settle()
		}

		w.limit = w.storedBytes()
		w.report("open", offer.Finished, make([]byte, 3000))
		w.pass(2 * time.Minute)
		require.Zero(t, w.q.open)
		require.Equal(t, hasYoungRecord, w.q.isRemembered("a0"))
		require.True(t, w.q.isRemembered("a499"))
	}
}
