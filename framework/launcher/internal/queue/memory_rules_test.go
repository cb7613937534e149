package queue

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

func succeed(*record) []byte { return nil }

func failWithStack(bytes int) func(*record) []byte {
	return func(*record) []byte {
		return envelope.Report{Kind: envelope.Error, Text: "down", Stack: strings.Repeat("s", bytes)}.Encode()
	}
}

func park(*record) []byte {
	return envelope.Report{Kind: envelope.Postponed, Fault: envelope.FaultChanged, Text: "it differs", Program: "p"}.Encode()
}

// failToUndo stores a clean-up, and fails. So does the clean-up.
func failToUndo(j *record) []byte {
	if j.isCleanup() || j.flow() != nil {
		return envelope.Report{Kind: envelope.Error, Permanent: true}.Encode()
	}
	refund := &envelope.Child{Key: "refund", Task: sparse.Encode(new(function("", "refund", "")))}
	return envelope.Report{Kind: envelope.Suspended, More: true, Cleanup: refund}.Encode()
}

// tree has each workflow at depth i start widths[i] children. The lowest do so in several rounds.
func (w *world) tree(rounds int, widths ...int) func(*record) []byte {
	return func(j *record) []byte {
		depth := j.opts().depth
		for round := 0; depth < len(widths) && round < rounds; round++ {
			key := fmt.Sprintf("d%dr%d-", depth, round)
			if (round == 0 || depth == len(widths)-1) && w.q.jobs.childByKey(j, key+"0") == nil {
				return suspension(w.t, calls(key, widths[depth])...)
			}
		}
		return nil
	}
}

func shareOfRole(role string) *Share {
	return &Share{Names: []string{"*"}, Roles: []string{role}, MiB: 64, PoolMiB: 160, Scales: true}
}

// submitAs submits in a tenant's role, or as the program if that is empty. It waits while it is paced.
func (w *world) submitAs(role string, task core.Task) (err error) {
	var a Action
	if role != "" {
		task.Role, a.Share = role, shareOfRole(role)
	}
	answered := false
	w.request(a, []Spec{{Task: &task}}, func(_ Answer, e error) { answered, err = true, e })
	for w.settle(); !answered; {
		w.pass(time.Second)
	}
	return err
}

// runAs runs calls one after the other.
func (w *world) runAs(role string, tasks []core.Task, answer func(*record) []byte) {
	for _, task := range tasks {
		require.NoError(w.t, w.submitAs(role, task))
		w.answerAttempts(1000, answer)
		w.pass(2 * time.Second)
	}
	w.check()
}

func (w *world) retryAll(name string) int {
	return w.must(Action{Admin: &Admin{Op: RetryAll, Query: job.Query{Filter: job.Filter{Names: []string{name}}}}}).Details.Changed
}

func TestMemory_FailuresOutlastABacklog(t *testing.T) {
	w := newSmallWorld(t)
	w.runAs("", calls("f", 100), failWithStack(100))
	w.setPaused("f", Pause)
	queued, _ := w.fill(Action{}, func(id string) core.Task { return function(id, "f", "") })
	require.Greater(t, queued, 300)
	w.pass(time.Hour)
	w.setPaused("f", Unpause)
	w.work(time.Hour, succeed)
	require.Zero(t, w.q.open)
	require.Equal(t, 100, w.retryAll("f"))
}

func TestMemory_FailuresAreTrimmedBeforeTheyExpire(t *testing.T) {
	w := newSmallWorld(t)
	w.cfg.HotBytes = 1
	w.lead()
	tasks := calls("f", 200)
	for i := range tasks {
		tasks[i].Task.Data = []byte(largeValue("input"))
	}
	w.runAs("a", []core.Task{largeCall("oldest")}, failWithStack(0))
	w.runAs("", tasks[:100], failWithStack(3000))
	require.Len(t, w.q.jobs, 101)
	require.NotContains(t, string(w.store[jobPrefix+"f0"]), "sss")
	require.Contains(t, string(w.store[jobPrefix+"f99"]), "sss")
	w.checkStoredInputs()

	w.lead()
	w.runAs("", tasks[100:], failWithStack(3000))
	w.pass(sweepEvery)
	require.Nil(t, w.q.jobs["f0"])
	require.NotNil(t, w.q.jobs["oldest"], "another tenant has more")
	require.Equal(t, 201-len(w.q.jobs), w.memoryLow.Expired)
}

func TestMemory_FailuresGiveWayToAcceptedWork(t *testing.T) {
	w := newSmallWorld(t)
	w.runAs("", calls("f", 150), failWithStack(0))
	w.must(Action{}, calls("flow", 1)...)
	w.work(time.Hour, w.tree(3, 100))
	require.Zero(t, w.q.open)
	require.NotNil(t, w.q.jobs["f149"])
}

func TestMemory_UnreadResultsGoLast(t *testing.T) {
	w := newSmallWorld(t)
	run := func(tasks []core.Task, result string) {
		for _, task := range tasks {
			require.NoError(t, w.submitAs("", task))
			w.endAll(offer.Finished, []byte(result))
			w.pass(10 * time.Second)
		}
		w.check()
	}
	w.cfg.KeepFor = 24 * time.Hour
	w.lead()
	run(calls("f", 500), "7")
	require.Greater(t, w.q.ledger.account.total(), w.q.ledger.bytesAt(evictMark))
	run(calls("void", 200), "null")
	require.NotNil(t, w.q.jobs["f0"])

	run(calls("g", 200), "7")
	require.Nil(t, w.q.jobs["f0"])
	require.NotContains(t, w.out.String(), "paced")
}

func TestMemory_AFailedCleanupNeverExpires(t *testing.T) {
	w := newSmallWorld(t)
	w.runAs("", calls("order", 1), failToUndo)
	w.runAs("", calls("f", 250), failWithStack(0))
	for _, task := range calls("g", 700) {
		w.runUnread(string(task.Task.ID), "", offer.Finished)
	}
	require.Len(t, w.q.index.failedCleanups(), 1)
	require.Equal(t, 1, w.retryAll("refund"))
}

func TestMemory_NestedWorkflowsEndDepthFirst(t *testing.T) {
	w := newSmallWorld(t)
	w.must(Action{}, calls("flow", 1)...)
	w.work(time.Hour, w.tree(3, 80, 10))
	require.Zero(t, w.q.open)
}

func TestMemory_ACancelledWorkflowKeepsItsRecord(t *testing.T) {
	w := newSmallWorld(t)
	w.setPaused("d0r0-", Pause)
	w.must(Action{}, calls("flow", 8)...)
	w.work(time.Second, w.tree(1, 60))
	for i := range 7 {
		w.must(Action{Cancel: fmt.Sprint("flow", i)})
	}
	for range 2 {
		w.pass(time.Second)
		require.Nil(t, w.q.index.childrenOf("flow0"))
		require.Equal(t, job.Cancelled, w.must(Action{Lookup: "flow0"}).Result.JobState)
		_, err := w.ask(Action{Admin: &Admin{Op: Retry, ID: "flow0"}})
		require.ErrorContains(t, *err, "its steps have expired")
		w.lead()
	}
}

func TestMemory_ATenantsYoungFailuresHoldOnlyItBack(t *testing.T) {
	w := newSmallWorld(t)
	for _, task := range calls("f", 130) {
		require.NoError(t, w.submitAs("a", task))
	}
	fail := func(*record) []byte {
		return envelope.Report{Kind: envelope.Error, Text: strings.Repeat("e", 4000)}.Encode()
	}
	w.work(10*time.Second, fail)
	require.Equal(t, MemoryLow{OverShare: []string{"a"}}, w.memoryLow)
	require.ErrorContains(t, w.submitAs("a", function("more", "f", "")), "your failed jobs count")
	w.must(Action{}, calls("g", 100)...)
	w.work(time.Hour, fail)
	require.Zero(t, w.q.open)
}

func TestMemory_ASleepingBranchPassesTheReserveOn(t *testing.T) {
	w := newSmallWorld(t)
	w.must(Action{}, calls("flow", 80)...)
	w.work(time.Second, func(*record) []byte { return sleepFor(2 * time.Second) })
	w.setPaused("d0r0-", Pause)
	w.work(10*time.Second, w.tree(1, 10))
	require.Negative(t, w.q.ledger.roomBelow(handOverMark), "several branches have had it")
	require.Positive(t, w.q.ledger.roomBelow(handOverMark+3), "and the last one keeps the rest")
}

func TestMarks_HistoryOutlastsAFullBacklog(t *testing.T) {
	w := newSmallWorld(t)
	w.runAs("", calls("done", 10), succeed)
	w.setPaused("f", Pause)
	_, err := w.fill(Action{}, func(id string) core.Task { return function(id, "f", "") })
	require.ErrorIs(t, err, w.cfg.ErrMemory)
	w.pass(2 * w.cfg.KeepAtLeast)
	require.NotNil(t, w.q.jobs["done0"])
}

// Each kind of work fills its mark, and leaves the next kind room to run side by side.
func TestMarks_LeaveRoomForWhatFollows(t *testing.T) {
	w := newSmallWorld(t)
	w.total = 3
	w.lead()
	w.must(Action{}, calls("flow", 400)...)
	w.work(10*time.Second, func(*record) []byte { return sleepFor(time.Minute) })
	require.Positive(t, w.q.ledger.launcher.topLevel.len())

	w.setPaused("d0r0-", Pause)
	w.pass(50 * time.Second)
	w.answerAttempts(20, w.tree(1, 2))
	require.Positive(t, w.q.ledger.launcher.parents.len())
	require.NotNil(t, w.q.index.childrenOf("flow2"), "several workflows add children")

	w.setPaused("flow", Pause)
	w.endAll(offer.Failed, sleepFor(time.Hour))
	w.setPaused("d0r0-", Unpause)
	w.answerAttempts(6, func(*record) []byte { return sleepFor(time.Hour) })
	require.Zero(t, w.q.ledger.launcher.steps.len(), "their children begin")
}

// A hog takes all the memory that it can get, in one way. Only a tenant may use the first ones.
type hog struct {
	name       string
	tenantOnly bool
	edit       func(*core.Task)
	answer     func(*record) []byte
}

func hogs(w *world, random *rand.Rand) []hog {
	plain := func(*core.Task) {}
	later := w.now.Add(15 * time.Second) // when all are accepted
	return []hog{
		{"arrays", true, func(t *core.Task) { t.Array, t.Start = &core.Array{Last: 40 + random.IntN(20)}, later }, succeed},
		{"workflows", true, func(t *core.Task) { t.Start = later }, w.tree(2, 8+random.IntN(4), 1+random.IntN(3))},
		{"schedules", true, nil, succeed},
		{"failures", true, plain, failWithStack(random.IntN(4000))},
		{"endless retries", false, func(t *core.Task) { t.Retry = &core.Retry{Failures: core.Forever, First: time.Minute} }, failWithStack(0)},
		{"failed clean-ups", false, plain, failToUndo},
		{"parked calls", false, plain, park},
	}
}

// In a small budget and through takeovers, a hog never has another tenant refused, and does not cost
// it its failures. Once the hog is repaired, all work ends. So does a tree of workflows after that.
func TestHistories_ShortMemory(t *testing.T) {
	eachSeed(t, 2, 21, func(seed uint64, random *rand.Rand) {
		w := newWorld(t)
		all := hogs(w, random)
		h := all[seed%uint64(len(all))]
		t.Run(fmt.Sprint(seed, " ", h.name), func(t *testing.T) {
			w.t = t
			playHog(w, h, random)
		})
	})
}

func playHog(w *world, h hog, random *rand.Rand) {
	w.total, w.cfg.Window = 1+random.IntN(4), 1
	w.cfg.Memory, w.cfg.KeepAtLeast = 500_000+random.Int64N(200_000), 3*time.Second
	w.lead()
	w.runAs("b", calls("owed", 5), failWithStack(500))

	role, attempts := "", 100
	if h.tenantOnly {
		role, attempts = "a", 1+random.IntN(12)
	}
	for round := range 40 {
		for i := range 10 {
			task := function(fmt.Sprint("hog", round, "-", i), "hog", strings.Repeat("i", 300))
			if h.edit == nil && round < 3 {
				task.Role = role
				p := &job.Periodic{Name: string(task.Task.ID), Every: time.Second, Task: task}
				w.must(Action{Admin: &Admin{Op: SetPeriodic, Periodic: p, Owner: &Owner{Name: role}}})
			} else if h.edit != nil {
				h.edit(&task)
				if task.Start.IsZero() || round < 2 {
					_ = w.submitAs(role, task) // it may be refused
				}
			}
		}
		w.answerAttempts(attempts, h.answer)
		w.pass(time.Second)
		if random.IntN(15) == 0 {
			w.lead()
		}

		other := function(fmt.Sprint("other", round), "other", "")
		other.Held = true
		require.NoError(w.t, w.submitAs("b", other))
		w.must(Action{Cancel: string(other.Task.ID)})
	}

	for _, name := range w.q.schedules.byName.Keys() {
		w.must(Action{Admin: &Admin{Op: DeletePeriodic, ID: name}})
	}
	if !h.tenantOnly {
		h.answer = succeed
		w.retryAll("refund")
	}
	w.work(time.Hour, h.answer)
	require.Zero(w.t, w.q.open)

	w.pass(w.cfg.KeepAtLeast)
	require.NoError(w.t, w.submitAs([]string{"", "a"}[random.IntN(2)], function("tree", "tree", "")))
	w.work(time.Hour, w.tree(2, 2+random.IntN(9), 2+random.IntN(5), 2+random.IntN(5)))
	require.Zero(w.t, w.q.open)
	require.Equal(w.t, 5, w.retryAll("owed"))
}

// Two hogs without a tenant, of which the first has a head start, never have another function refused.
// Once they are repaired, all work ends.
func TestHistories_TwoHogs(t *testing.T) {
	pairs := [][]string{{"failing", "parking"}, {"parking", "failing"}, {"failing", "tree"}, {"tree", "failing"},
		{"parking", "tree"}, {"tree", "parking"}, {"tree", "tree"}}
	eachSeed(t, 1, 3*uint64(len(pairs)), func(seed uint64, random *rand.Rand) {
		pair := pairs[seed%uint64(len(pairs))]
		t.Run(fmt.Sprint(seed, pair), func(t *testing.T) { playTwoHogs(newWorld(t), pair, random) })
	})
}

func playTwoHogs(w *world, pair []string, random *rand.Rand) {
	w.total, w.cfg.Window = 1+random.IntN(3), 1
	w.cfg.Memory, w.cfg.KeepAtLeast = 500_000+random.Int64N(100_000), 2*time.Second
	w.lead()
	answers := map[string]func(*record) []byte{"failing": failWithStack(0), "parking": park, "tree": w.tree(1, 30, 18+random.IntN(4))}
	answer := func(j *record) []byte { return answers[j.workflow().name()](j) }

	const headStart = 18
	for round := range 2 * headStart {
		for i, name := range pair[:1+round/headStart] {
			if name != "tree" {
				w.callUrgently(name, 10, answer)
			} else if round == i*headStart {
				require.NoError(w.t, w.submitAs("", function(fmt.Sprint(name, i), name, "")))
			}
		}
		w.answerAttempts(4, answer)
		w.pass(time.Second)
		if random.IntN(15) == 0 {
			w.lead()
		}

		other := function(fmt.Sprint("other", round), "other", "")
		other.Held = true
		require.NoError(w.t, w.submitAs("", other), "round %d", round)
		w.must(Action{Cancel: string(other.Task.ID)})
	}

	answers["parking"] = succeed
	w.work(time.Hour, answer)
	require.Zero(w.t, w.q.open)
}

// callUrgently submits calls that pass all other work, and answers the first attempt of each that is accepted.
func (w *world) callUrgently(name string, n int, answer func(*record) []byte) {
	for range n {
		task := function(fmt.Sprint(name, w.q.seq), name, strings.Repeat("i", 300))
		task.Priority = 1
		if w.submitAs("", task) != nil {
			return
		}
		for j := w.q.jobs[string(task.Task.ID)]; len(w.running) > 0 && (j.state == waiting || j.state == running); {
			w.answerAttempts(1, answer)
		}
	}
}

func TestMemory_OnlyTheFirstBrokenFunctionGetsThreeEighths(t *testing.T) {
	w := newSmallWorld(t)
	for i, want := range []float64{0.375, 0.25, 0.25} {
		name := fmt.Sprint("broken", i)
		w.callUrgently(name, 500, park)
		bytes, _ := w.q.stuck.bytes.Get(name)
		require.InDelta(t, want, float64(bytes)/float64(w.q.ledger.bytesAt(submitMark)), 0.03, name)
	}
	require.NoError(t, w.submitAs("", function("healthy", "f", "")))
}

func TestMemory_ARefusalNamesAFunctionOnlyIfOthersPass(t *testing.T) {
	w := newSmallWorld(t)
	w.callUrgently("broken", 200, park)
	require.ErrorContains(t, w.submitAs("", function("again", "broken", "")), `only "broken" is refused`)

	w.setPaused("f", Pause)
	_, full := w.fill(Action{}, func(id string) core.Task { return function(id, "f", "") })
	require.Equal(t, full, w.submitAs("", function("again", "broken", strings.Repeat("i", 300))))
}

func TestMemory_ATreeLeavesOtherFunctionsRoom(t *testing.T) {
	testenv.Integration(t) // slow
	w := newSmallWorld(t)
	w.cfg.KeepAtLeast = time.Second
	w.lead()
	w.must(Action{}, calls("flow", 1)...)
	for round := 0; w.q.open > 0; round++ {
		require.Less(t, round, 300, "the tree does not end")
		w.answerAttempts(20, w.tree(2, 40, 20))
		w.pass(time.Second)
		if round == 10 {
			w.lead()
		}

		other := function(fmt.Sprint("other", round), "other", "")
		other.Held = true
		require.NoError(t, w.submitAs("", other))
		w.must(Action{Cancel: string(other.Task.ID)})
	}
}

// Its branches may wait for each other's signals.
func TestMemory_AnIdleTreeMayExceedItsShare(t *testing.T) {
	w := newSmallWorld(t)
	w.setPaused("d1r0-", Pause)
	w.must(Action{}, calls("flow", 1)...)
	w.work(time.Minute, w.tree(1, 20, 22))
	require.Equal(t, 1+20+20*22, w.q.open)
	require.Greater(t, w.q.ledger.load(), w.q.ledger.bytesAt(evictMark))
}

func TestMemory_ATenantCannotClogASharedFunction(t *testing.T) {
	w := newSmallWorld(t)
	require.NoError(t, w.submitAs("a", function("hog", "shared", "")))
	steps := calls("step", 190)
	for i := range steps {
		steps[i].Retry = &core.Retry{Failures: core.Forever, First: time.Hour, Max: time.Hour}
	}
	w.work(10*time.Second, func(j *record) []byte {
		if j.id == "hog" {
			return suspension(t, steps...)
		}
		return failWithStack(0)(j)
	})
	require.Greater(t, w.q.ledger.account.open(), w.q.ledger.bytesAt(submitMark)/2)

	for i, role := range []string{"b", ""} {
		require.NoError(t, w.submitAs(role, function(fmt.Sprint("other", i), "shared", "")))
		w.lead()
	}
}

func TestMemory_ARunThatFillsItsShareIsReplaced(t *testing.T) {
	w := newSmallWorld(t)
	w.setPaused("d0r0-", Pause)
	p := &job.Periodic{Name: "p", Every: time.Minute, Overlap: job.OverlapReplace, Task: function("", "flow", "")}
	p.Task.Role = "a"
	w.must(Action{Admin: &Admin{Op: SetPeriodic, Periodic: p, Owner: &Owner{Name: "a"}}})
	w.pass(time.Minute)
	w.work(10*time.Second, w.tree(1, 150))
	require.True(t, w.q.ledger.isOverShare(w.q.ledger.byRole["a"]))

	w.pass(time.Minute)
	require.Contains(t, w.q.jobs, "p-20260101T000200Z")
}

// Steps that sleep fill their mark. The reserve can still be passed on.
func TestMarks_StepsLeaveRoomToPassTheReserveOn(t *testing.T) {
	w := newSmallWorld(t)
	w.setPaused("d0r0-", Pause)
	w.must(Action{}, calls("flow", 70)...)
	w.work(time.Second, w.tree(1, 5))
	require.Zero(t, w.q.ledger.launcher.waiting())

	w.setPaused("d0r0-", Unpause)
	sleep := func(*record) []byte { return sleepFor(time.Hour) }
	w.answerAttempts(1000, sleep)
	waiting := w.q.ledger.launcher.steps.len()
	w.work(time.Minute, sleep)
	require.Less(t, w.q.ledger.launcher.steps.len(), waiting-15)
}

// The workflow has handled the end of its child, and has succeeded.
func TestMemory_AChildWithAFailedCleanupStays(t *testing.T) {
	for name, ending := range map[string]string{"cancelled": "cancel a:x", "failed": "fail a:x.2 error=full"} {
		t.Run(name, func(t *testing.T) {
			p := newPlayer(t)
			p.cfg.Memory, p.cfg.KeepAtLeast = 100_000, time.Second
			p.run("start\nsubmit a\nsuspend a children=x\nsuspend a:x cleanup=undo\n" + ending)
			p.run("fail a:x:undo~cleanup error=full\nfinish a.2")
			for i := range 60 {
				p.run(fmt.Sprintf("submit s%d\nfinish s%[1]d\nsubmit f%[1]d\nfail f%[1]d\npass for=2s", i))
			}

			require.Nil(t, p.q.jobs["s0"])
			require.Nil(t, p.q.jobs["f0"])
			require.Len(t, p.q.index.failedCleanups(), 1)
		})
	}
}

// A workflow whose steps are paused takes all memory, since the leader has restarted with less.
func TestMemory_CleanupsNeverWait(t *testing.T) {
	w := newSmallWorld(t)
	w.must(Action{}, calls("order", 1)...)
	w.answerAttempts(1, failToUndo)
	w.answerAttempts(1, func(*record) []byte { return sleepFor(time.Hour) })
	w.must(Action{}, calls("flow", 1)...)
	w.setPaused("d0r0-", Pause)
	w.answerAttempts(1, w.tree(1, 100))
	w.cfg.Memory = w.q.ledger.account.total() * 102 / 100
	w.lead()
	require.Negative(t, w.q.ledger.roomBelow(reserveMark))
	w.cfg.Memory *= 2 // only for the check in answerAttempts

	w.must(Action{Cancel: "order0"})
	w.answerAttempts(3, func(j *record) []byte {
		if j.isCleanup() && w.q.index.childrenOf(j.id) == nil {
			return suspension(t, calls("notify", 1)...)
		}
		return nil
	})
	require.Equal(t, job.Cancelled, w.must(Action{Lookup: "order0"}).Result.JobState)
}

// A short history must still name the attempts that a new leader has to kill.
func TestMemory_AnAttemptThatMayStillRunIsRemembered(t *testing.T) {
	w := newSmallWorld(t)
	task := function("lost", "f", strings.Repeat("i", 30_000))
	task.Retry = &core.Retry{Failures: 3, First: time.Second, Max: time.Second}
	require.NoError(t, w.submitAs("a", task))
	w.report("lost", offer.Lost, nil)
	want := []launchercore.Ref{{Task: "lost", Slave: "s"}}

	w.setPaused("g", Pause)
	_, err := w.fill(Action{}, func(id string) core.Task { return function(id, "g", "") })
	require.ErrorIs(t, err, w.cfg.ErrMemory)
	w.q.ledger.memory /= 4
	w.work(time.Minute, failWithStack(20_000))
	require.Equal(t, failed, w.q.jobs["lost"].state)
	require.Len(t, w.q.jobs["lost"].run.past, 1, "it has been trimmed")
	require.Equal(t, want, w.q.GivenUp())
}

// An idle job leaves the placement core to save memory, but not while it may get an attempt back.
func TestMemory_AReplacedAttemptMayStillSucceed(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit served\nfinish served\nsubmit a\nsubmit b\nrefuse b\npass for=5s\nrefuse b.2")
	p.report("a", offer.Unreachable, nil)
	p.pass(time.Second)
	require.Equal(t, job.ReasonNoWorker, p.q.jobs["a"].reason())
	require.Contains(t, p.run("finish a\nlookup a"), "a: succeeded")
}
