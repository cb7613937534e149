package queue

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

// Random requests and ends meet a slow store and takeovers. No limit is exceeded, no attempt follows
// a success, every job ends, and in the end the store is empty again. In every second history inputs
// and results are cold, and reads are slow, fail or are damaged. The others have a schedule, which
// makes no job while it is paused. In every third, memory is scarce.
func TestQueue_RandomHistories(t *testing.T) {
	overlaps := 0
	eachSeed(t, 6, 250, func(seed uint64, random *rand.Rand) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			overlaps += playRandomly(t, random, seed%25 == 0, seed%2 == 1, seed%3 == 2)
		})
	})
	t.Logf("%d batches of outcomes began while another was open", overlaps)
}

// A pausedSchedule follows what an operator has been promised about the schedule "tick".
type pausedSchedule struct {
	w       *world
	resumes int
	since   time.Time // when a pause was confirmed; zero if it may have ended
}

func (s *pausedSchedule) set() {
	tick := &job.Periodic{Name: "tick", Every: 2 * time.Second, Task: function("", "f", "")}
	s.w.request(Action{Admin: &Admin{Op: SetPeriodic, Periodic: tick}}, nil, func(Answer, error) {})
}

func (s *pausedSchedule) change(kind int) {
	switch kind {
	case 0: // as each start of the program does
		s.set()
	case 1:
		s.resumes++
		s.since = time.Time{}
		s.w.request(Action{Admin: &Admin{Op: ResumePeriodic, ID: "tick"}}, nil, func(Answer, error) {})
	default:
		resumes := s.resumes
		s.w.request(Action{Admin: &Admin{Op: PausePeriodic, ID: "tick"}}, nil, func(_ Answer, err error) {
			if err == nil && resumes == s.resumes && s.since.IsZero() {
				s.since = s.w.now
			}
		})
	}
}

func (s *pausedSchedule) check() {
	for id := range s.w.q.jobs {
		if due, err := time.Parse("tick-20060102T150405Z", id); err == nil && !s.since.IsZero() {
			require.False(s.w.t, due.After(s.since), "%s was made during a pause", id)
		}
	}
}

func playRandomly(t *testing.T, random *rand.Rand, floods, cold, scarce bool) (overlaps int) {
	w := newWorld(t)
	w.total, w.cfg.Window, w.cfg.KeepCount = 4, 1+random.IntN(3), 10
	if cold {
		w.cfg.HotBytes = 1 + int64(random.IntN(2))*3*minCold
	}
	if scarce {
		w.cfg.Memory, w.cfg.KeepAtLeast = 50_000, 3*time.Second
	}
	defer func() {
		if t.Failed() {
			t.Log(w.out.String())
		}
	}()
	finished := map[string]bool{} // jobs with an attempt that has succeeded
	arrays := map[string]bool{}
	seen := map[string]bool{} // successes that a caller has seen
	w.onLaunch = func(task offer.Task) {
		id, _, _ := strings.Cut(string(task.ID), ".")
		require.False(t, seen[id], "%s runs after its success", task.ID)
		if _, input := envelope.Split(task.Data); cold && string(input) != floodInput && !strings.Contains(id, "~") {
			key := id[strings.LastIndex(id, ":")+1:]
			require.Equal(t, largeValue(strings.Split(key, "_")[0]), string(input))
		}
		limited := 0
		for _, other := range w.running {
			if other.Name == "limited" {
				limited++
			}
		}
		require.LessOrEqual(t, limited, 2)
	}
	newTask := func(id string) core.Task {
		task := function(id, []string{"f", "limited", "rated"}[random.IntN(3)], "")
		if cold {
			task.Task.Data = []byte(largeValue(cmp.Or(id, "undo")))
		}
		task.Limit = map[string]*core.Limit{"limited": {Key: "l", Running: 2}, "rated": {Key: "r", Starts: 3, Per: time.Second}}[task.Task.Name]
		task.Retry = &core.Retry{Failures: random.IntN(2)}
		return task
	}
	var ids []string
	anyID := func() string {
		known := slices.Sorted(maps.Keys(w.q.jobs))
		return append(known, "none")[random.IntN(len(known)+1)]
	}
	ask := func(a Action, specs ...Spec) *Request {
		w.say("request %+v %+v", a, a.Admin)
		return w.request(a, specs, func(a Answer, _ error) {
			if a.Result.State == offer.Finished && !strings.ContainsAny(a.Result.ID, ":_") { // children run again once they have expired
				seen[a.Result.ID] = true
				require.True(t, arrays[a.Result.ID] || string(a.Result.Data) == largeValue("result"))
			}
		})
	}
	endOne := func(kinds int) {
		running := slices.Sorted(maps.Keys(w.running))
		id := running[random.IntN(len(running))]
		kind := random.IntN(kinds)
		w.say("end %s %d", id, kind)
		switch kind {
		default:
			finished[strings.Split(string(id), ".")[0]] = true
			w.report(id, offer.Finished, []byte(largeValue("result")))
		case 2:
			w.report(id, offer.Failed, nil)
		case 3:
			w.report(id, offer.Failed, envelope.Report{Kind: envelope.Postponed, After: time.Second}.Encode())
		case 4:
			w.report(id, offer.Failed, suspension(t, newTask("x"), newTask("y")))
		case 5:
			w.report(id, offer.Gone, nil)
		case 6:
			c := &envelope.Child{Key: fmt.Sprint("undo", random.IntN(2)), Task: sparse.Encode(new(newTask("")))}
			w.report(id, offer.Failed, envelope.Report{Kind: envelope.Suspended, More: true, Cleanup: c}.Encode())
		}
	}
	checkArrays := func() {
		for id := range arrays {
			if j := w.q.jobs[id]; j != nil && j.state == succeeded {
				require.True(t, finished[id+"_0"] && finished[id+"_1"] && finished[id+"_2"], "%s has succeeded without a member", id)
			}
		}
	}
	schedule := pausedSchedule{w: w}
	w.lead()
	if !cold {
		schedule.set()
	}
	for range 150 {
		switch n := random.IntN(24); {
		case n == 4 && floods:
			for range 16 {
				task := newTask(fmt.Sprint("j", len(ids)))
				task.Task.Data = []byte(floodInput)
				ids = append(ids, string(task.Task.ID))
				ask(Action{Wait: ids[len(ids)-1]}, Spec{Task: &task})
			}
		case n < 5:
			task := newTask(fmt.Sprint("j", len(ids)))
			switch random.IntN(6) {
			case 0:
				task.After = []string{anyID()}
			case 1:
				task.Start = w.now.Add(time.Second)
			case 2:
				task.Array, arrays[string(task.Task.ID)] = &core.Array{Last: 2}, true
			}
			ids = append(ids, string(task.Task.ID))
			r := ask(Action{Wait: ids[len(ids)-1], CancelIfAbandoned: n == 0}, Spec{Task: &task})
			if n == 0 {
				w.settle()
				w.step(Withdrawn{r, true})
			}
		case n < 7 && len(w.running) > 0:
			w.stallAtRandom(slices.Sorted(maps.Keys(w.running))[0], random)
		case n < 13 && len(w.running) > 0:
			endOne(7)
		case n == 13:
			ask(Action{Cancel: anyID()})
		case n == 14:
			ask(Action{Admin: &Admin{Op: Retry, ID: anyID()}})
		case n == 15:
			ask(Action{Admin: &Admin{Op: []Op{RetryAll, CancelAll, RetryAll}[random.IntN(3)], Query: job.Query{Filter: job.Filter{Names: []string{"limited"}}}}})
		case n == 16:
			ask(Action{Admin: &Admin{Op: []Op{Pause, Unpause}[random.IntN(2)], ID: "limited"}})
			if !cold {
				schedule.change(random.IntN(4))
			}
		case n == 17:
			ask(Action{Admin: &Admin{Op: Inspect, ID: anyID()}})
			ask(Action{Lookup: anyID()})
			ask(Action{Forget: anyID()})
		case n == 18:
			if w.inFlight != nil && random.IntN(2) == 0 {
				w.apply(w.inFlight)
			}
			w.say("takeover")
			w.lead()
		case n == 19:
			w.slowStore, w.storeFull = !w.slowStore, random.IntN(8) == 0
			if cold {
				w.readFault, w.oldStore = []string{"", "slow", "fail", "damage"}[random.IntN(4)], random.IntN(4) == 0
			}
			w.say("store slow=%v full=%v", w.slowStore, w.storeFull)
		case n < 22 && w.inFlight != nil:
			w.finishCommit()
		case n < 22 && w.fetching != nil:
			w.finishFetch()
		default:
			w.pass(time.Duration(random.IntN(1500)) * time.Millisecond)
		}
		w.settle()
		w.check()
		checkArrays()
		schedule.check()
		if cold {
			w.checkStoredInputs()
		}
	}
	w.slowStore, w.storeFull, w.readFault = false, false, ""
	w.pass(time.Second)
	ask(Action{Admin: &Admin{Op: Unpause, ID: "limited"}})
	ask(Action{Admin: &Admin{Op: DeletePeriodic, ID: "tick"}})
	_, err := w.submitAndWait("last", largeValue("last")) // the store may have been full for all others
	if !scarce {
		require.NoError(t, err)
	}
	for round := 0; w.q.open > 0; round++ {
		require.Less(t, round, 1000, "jobs are stuck: %v", w.q.list(&job.Query{Filter: job.Filter{States: job.States()[:6]}}).Jobs)
		for len(w.running) > 0 {
			endOne(1)
			w.settle()
		}
		w.pass(time.Second)
		w.check()
		checkArrays()
	}
	for range 12 {
		for _, listed := range w.q.list(&job.Query{Filter: job.Filter{Steps: true}}).Jobs {
			if strings.HasSuffix(listed.ID, "~cleanup") && listed.State == job.Failed {
				workflow, _, _ := strings.Cut(listed.ID, ":")
				workflow, _, _ = strings.Cut(workflow, "_") // a member goes with its array
				ask(Action{Forget: workflow})               // a failed clean-up keeps it from expiring
			}
		}
		w.now = w.now.Add(w.cfg.KeepFailedFor)
		w.pass(time.Second)
	}
	for _, name := range w.q.stalls.served.Keys() {
		delete(w.store, servedPrefix+name)
	}
	delete(w.store, idsFenceKey)
	require.Zero(t, w.q.stalls.probeDue())
	require.Empty(t, w.q.versions)
	require.Equal(t, []string{clockKey, expiredKey, leadershipKey, sequenceKey}, slices.Sorted(maps.Keys(w.store)))
	require.Zero(t, w.q.journal.inputBytes)
	require.Zero(t, w.q.values.hot)
	require.Zero(t, w.q.ledger.account)
	require.Empty(t, w.q.values.requests)
	require.Empty(t, w.q.backlog.ids)
	require.Empty(t, w.q.backlog.unwritten)
	require.Empty(t, w.q.index.terms)
	require.Empty(t, w.q.limits.keys)
	require.Empty(t, w.q.dispatch.classes)
	return w.overlaps
}
