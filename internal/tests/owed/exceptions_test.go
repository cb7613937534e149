package owed

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

// Each of these tests shows where an exception ends. Mostly the master never hears of w0, as if it
// had lost the demand, and only the exception keeps the checker from reporting that.

// stage starts the cluster of a world. The test submits the work or enters it by hand, and looks.
func stage(t *testing.T, text string, plant *sim.Plant) *run {
	w, err := parseWorld(text)
	require.NoError(t, err)

	n := len(w.work)
	r := &run{launchers: map[string]*launcher.Launcher{}, tally: tally{}, submitted: make([]bool, n), ended: make([]int, n),
		waits: make([]wait, n), observed: newObserved(), state: state{tree: newTree(w), w: w, waiting: make([]int, n)}}
	for _, k := range w.work {
		r.roleOf = append(r.roleOf, r.number(k.role))
	}

	r.startCluster(plant)
	r.startLaunchers()
	r.cluster.Advance(10 * time.Second)
	require.Nil(t, r.failed)
	require.True(t, r.complete(r.cluster.Leading()))
	r.read(r.cluster.Leading())
	return r
}

// start submits a work, and gives the master time to launch it or to preempt for it.
func (r *run) start(work int) {
	r.submit(work)
	r.cluster.Advance(3 * time.Second)
}

// reportsAfter shows the checker a queue at each look, and returns how long w0 waits until it is
// reported, or zero if it is not.
func (r *run) reportsAfter(queue func() []mastercore.QueuedDemand) time.Duration {
	r.waiting[0] = 1
	r.version++
	for r.now = lookEvery; r.now < truce; r.now += lookEvery {
		r.checkOwed(queue())
		if r.failed != nil {
			return r.now
		}
	}
	return 0
}

func queued(q offer.DemandStatus) []mastercore.QueuedDemand {
	return []mastercore.QueuedDemand{{DemandStatus: q}}
}

func TestException_ALookWaitsOnlyBrieflyForAGrant(t *testing.T) {
	losesAccepts := &sim.Plant{Name: "accepts-lost", MasterEvent: func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
		received, _ := ev.(mastercore.Received)
		_, isAccept := received.Message.(*message.Accept)
		return ev, !isAccept
	}}
	r := stage(t, "slave size=cpus:4,mem:4 \n work role=a count=1 size=cpus:1,mem:1", losesAccepts)
	r.submit(0)
	for i := 0; i < 100 && !hasGrants(r.cluster.Leading()); i++ {
		r.cluster.Advance(20 * time.Millisecond)
	}

	before := r.clock()
	r.awaitAnswers()
	assert.Equal(t, 50*time.Millisecond, r.clock()-before)

	failed := play(r.w, losesAccepts).failed
	require.NotNil(t, failed)
	assert.Contains(t, failed.text, "w0 in role a waits")
}

func TestException_OnlyTheVictimsSuccessorIsProtected(t *testing.T) {
	r := stage(t, `world joined
		slave size=cpus:8,mem:8
		work role=a count=2 size=cpus:1,mem:1
		work role=b count=1 size=cpus:1,mem:1
		work role=a count=1 size=cpus:2,mem:1`, nil)
	*r.creditOf(0) = credit{tasks: 1, lost: time.Minute}
	for _, work := range []int{1, 2, 0} {
		r.start(work)
	}
	r.read(r.cluster.Leading())
	require.Len(t, r.tasks, 4)

	var protected []int
	h := search{state: &r.state, terms: terms{protection: true}, claim: claim{ground: byShare}}
	for _, v := range r.victims(anyTask) {
		if h.spares(v) {
			protected = append(protected, v.work)
		}
	}
	assert.Equal(t, []int{0}, protected)
}

// Between two looks w1 is launched and then preempted. It leaves w0 just enough room, or too little.
func TestException_OnlyLostRoomRestartsTheTimeOfHolds(t *testing.T) {
	for taken, held := range map[int]time.Duration{2: minHold, 3: 0} {
		r := stage(t, fmt.Sprintf(`slave size=cpus:4,mem:4
			work role=a count=1 size=cpus:2,mem:1
			work role=b count=1 size=cpus:%d,mem:1 grace=20s
			work role=b count=1 size=cpus:4,mem:1 priority=1 preempt`, taken), nil)
		r.submitted[0] = true

		r.waits[0].held = minHold
		r.start(1)
		require.Len(t, r.seen, 1)
		assert.Equal(t, held, r.waits[0].held, "after a launch of %d cpus", taken)

		r.waits[0].held = minHold
		r.start(2)
		require.Equal(t, 1, r.preempted[1])
		assert.Equal(t, held, r.waits[0].held, "after a preemption of %d cpus", taken)
	}
}

// The hold of w1 never ends. Its explanation changes every 20 seconds, and the last one stays.
func TestException_OnlyAGainRenewsAHold(t *testing.T) {
	const slaves, headroom = "for resources", "because the free resources are kept for the guarantees of other roles"
	const unrenewed = 85 * time.Second
	type says struct {
		obstacle string
		lacks    int
	}
	for name, tc := range map[string]struct {
		steps []says
		want  time.Duration
	}{
		"NoChange":                 {[]says{{slaves, 2}}, unrenewed},
		"GainUnderANewObstacle":    {[]says{{slaves, 1}, {headroom, 3}, {headroom, 2}}, unrenewed + 40*time.Second},
		"NewObstacleThatLacksLess": {[]says{{slaves, 3}, {headroom, 1}}, unrenewed},
		"ReturnsToAnOldObstacle":   {[]says{{slaves, 1}, {headroom, 1}, {slaves, 2}, {slaves, 1}}, unrenewed},
		"RegainsWhatItHasLost":     {[]says{{slaves, 1}, {headroom, 2}, {headroom, 3}, {headroom, 2}}, unrenewed},
	} {
		t.Run(name, func(t *testing.T) {
			r := stage(t, `slave size=cpus:4,mem:4
				work role=a count=1 size=cpus:2
				work role=b count=1 size=cpus:4`, nil)
			r.lastEnd[cpus] = 10 * time.Second // too early for any step
			r.lastEnd[mem] = 22 * time.Second  // and not what the hold lacks
			assert.Equal(t, tc.want, r.reportsAfter(func() []mastercore.QueuedDemand {
				step := tc.steps[min(int((r.now-lookEvery)/(20*time.Second)), len(tc.steps)-1)]
				lacks := r.w.quantities(vec{cpus: step.lacks})
				text := fmt.Sprintf("waits %s; freed quota is set aside for it; it lacks %v", step.obstacle, lacks)
				return queued(offer.DemandStatus{ID: "w1", Message: text, Lacks: lacks})
			}))
		})
	}
}

// The plan of w1 keeps s1, where w0 would fit. A time limit frees one of the two slaves.
func TestException_ATurnExcusesOnlyAPlanWhoseOwnSlavesComeFree(t *testing.T) {
	for limitedOn, reported := range map[int]bool{0: false, 1: true} {
		r := stage(t, `slave size=cpus:4,mem:4 rack=r1
			slave size=cpus:4,mem:4 rack=r2
			work role=a count=1 size=cpus:2 rack=r1
			work role=b count=1 size=cpus:4
			work role=c count=1 size=cpus:2 limited
			work role=c count=1 size=cpus:2`, nil)
		r.tasks = []task{{work: 2, slave: limitedOn}, {work: 3, slave: 1 - limitedOn}}
		plan := queued(offer.DemandStatus{ID: "w1", Slaves: []offer.SlaveID{r.cluster.SlaveID(0)},
			Message: "starts when frameworks that do not use the queue have had their turn"})

		after := r.reportsAfter(func() []mastercore.QueuedDemand { return plan })
		assert.Equal(t, reported, after > 0, "the time limit is on s%d", limitedOn+1)
	}
}

// For its fair share, w0 needs the room of w2 and w3. Work w2 may then strike back, unless w1 is killed
// too: then role p stays within its guarantee. Work w4 waits.
func TestException_OnlyAVictimsOwnAnswerExcusesAFairShare(t *testing.T) {
	for name, tc := range map[string]struct {
		needs, guarantee int
		excused          bool
	}{
		"AVictimAnswers":            {5, 2, true},
		"ANeededVictimPreventsThat": {6, 2, false},
		"OnlyOtherWorkAnswers":      {5, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := stage(t, fmt.Sprintf(`slave size=cpus:6,mem:4 rack=r1
				slave size=cpus:2,mem:4 rack=r2
				role name=p weight=50 guarantee=cpus:%[1]d preempt=guarantee
				role name=p/x weight=50 preempt=share
				role name=v guarantee=cpus:%[2]d preempt=guarantee
				work role=p/x count=1 size=cpus:%[1]d
				work role=p/y count=1 size=cpus:1
				work role=v count=1 size=cpus:2
				work role=v count=1 size=cpus:3
				work role=v count=1 size=cpus:1 rack=r1`, tc.needs, tc.guarantee), nil)
			r.tasks = []task{{work: 1}, {work: 2}, {work: 3}}
			r.waiting = []int{1, 0, 0, 0, 1}

			owed, why := r.owed(0)
			assert.Equal(t, !tc.excused, owed)
			assert.Equal(t, tc.excused, why == excuseStrikeBack, why)
		})
	}
}

// Role v has exceeded its guarantee of memory, and w0 lacks cpus for its fair share, or memory too.
func TestException_OnlyAGuaranteeOfWhatIsLackingBarsAFairShare(t *testing.T) {
	for memory, barred := range map[int]bool{8: true, 2: false} {
		r := stage(t, fmt.Sprintf(`slave size=cpus:2,mem:%d
			role name=p preempt=share weight=2
			role name=v guarantee=cpus:2,mem:1 preempt=guarantee
			work role=p count=1 size=cpus:1,mem:1
			work role=v count=1 size=cpus:1,mem:2
			work role=u count=1 size=cpus:1`, memory), nil)
		r.tasks = []task{{work: 1}, {work: 2}}
		r.waiting = []int{1, 0, 0}
		r.truces[r.number("p")][r.number("u")] = truce

		assert.NotEmpty(t, r.findVictims(0, terms{truce: true}))
		assert.Equal(t, barred, r.findVictims(0, terms{truce: true, strikeBack: true}) == "", "the slave has %d of memory", memory)
	}
}

// Role b has used up its cpus, so w1 could strike back only for a GPU.
func TestException_OnlyATaskWithoutTheReclaimedResourceIsSafeFromAnAnswer(t *testing.T) {
	for gpus, answered := range map[int]bool{0: false, 1: true} {
		r := stage(t, fmt.Sprintf(`slave size=cpus:4,mem:4,gpus:1
			role name=b guarantee=cpus:1,gpus:1 preempt=guarantee
			work role=a count=1 size=cpus:1,gpus:%d
			work role=b count=1 size=cpus:2,gpus:1`, gpus), nil)
		r.tasks = []task{{work: 0}}

		b := r.booksOf(anyTask)
		got := r.couldStrikeBack(&b, &shares{}, &claim{}, victim{work: 1}, r.newcomer(0, []int{0}), false)
		assert.Equal(t, answered, got, "the new task has %d gpus", gpus)
	}
}

// Role b/y has borrowed the GPU of w1. Its parent has too, unless it is guaranteed one.
func TestException_OnlyAResourceThatAParentIsGuaranteedIsNotBorrowed(t *testing.T) {
	for guarantee, want := range map[string]bool{"cpus:1": true, "cpus:1,gpus:1": false} {
		r := stage(t, fmt.Sprintf(`slave size=cpus:3,mem:4,gpus:1
			role name=a guarantee=cpus:2,gpus:1 preempt=guarantee
			role name=b guarantee=%s preempt=guarantee
			role name=b/y guarantee=cpus:1 preempt=guarantee
			work role=a count=1 size=cpus:1,gpus:1
			work role=b/y count=1 size=cpus:1,gpus:1
			work role=b/x count=1 size=cpus:2`, guarantee), nil)
		r.tasks = []task{{work: 1}, {work: 2}}
		r.waiting = []int{1, 0, 0}

		assert.Equal(t, want, r.findVictims(0, terms{}) != "", "b is guaranteed %s", guarantee)
	}
}

// Role a preempts b, b preempts a, and then w0 of role a needs the room of w1 once more.
func TestException_OnlyAnAnsweredHarmEndsTheRightToHarm(t *testing.T) {
	for name, tc := range map[string]struct {
		left     int    // the cpus that b keeps in the first preemption; it is guaranteed 2
		answerer string // the role that then preempts a
		restarts bool   // the victim of a runs again
		keeps    int    // the cpus that b would keep in the third preemption
		excused  bool
	}{
		"Answered":            {answerer: "b", excused: true},
		"TheFirstWasHarmless": {left: 2, answerer: "b"},
		"AnotherRoleAnswered": {answerer: "c"},
		"TheVictimRunsAgain":  {answerer: "b", restarts: true},
		"TheThirdIsHarmless":  {answerer: "b", keeps: 2},
	} {
		t.Run(name, func(t *testing.T) {
			r := stage(t, fmt.Sprintf(`slave size=cpus:4,mem:4 rack=r1
				slave size=cpus:2,mem:4 rack=r2
				role name=a guarantee=cpus:3 preempt=guarantee
				role name=b guarantee=cpus:2 preempt=guarantee
				work role=a count=1 size=cpus:2 rack=r1
				work role=b count=1 size=cpus:4
				work role=b count=1 size=cpus:2
				work role=a count=1 size=cpus:1
				work role=%s count=1 size=cpus:1`, tc.answerer), nil)
			preempt := func(by, work int) {
				r.creditOf(work).tasks++
				r.noteCauses(&preemption{work: by, role: r.roleOf[by], victims: []victim{{work: work, tasks: []*task{{work: work}}}}})
			}
			rest := task{work: 2, slave: 1}

			r.tasks = slices.Repeat([]task{rest}, tc.left/2)
			preempt(0, 1)
			preempt(4, 3)
			if tc.restarts {
				r.start(3)
			}
			r.tasks = append(slices.Repeat([]task{rest}, tc.keeps/2), task{work: 1})
			r.waiting = []int{1, 0, 0, 0, 0}

			owed, why := r.owed(0)
			assert.Equal(t, !tc.excused, owed)
			assert.Equal(t, tc.excused, why == excuseAnswered, why)
		})
	}
}

// Role ml has borrowed all cpus, and w0 needs one as a last resort.
func TestException_OnlyABorrowerOfGPUsHasNoLastResortAgainstTheirOwner(t *testing.T) {
	for name, tc := range map[string]struct {
		web, ml, needs string
		reaches        bool
	}{
		"BorrowsAGPU":           {"cpus:1", "gpus:1", "cpus:1,gpus:1", false},
		"NeedsNoGPU":            {"cpus:1", "gpus:1", "cpus:1", true},
		"IsGuaranteedItsGPU":    {"cpus:1,gpus:1", "gpus:1", "cpus:1,gpus:1", true},
		"TheVictimBorrowsItToo": {"cpus:1", "mem:1", "cpus:1,gpus:1", true},
		"BorrowsMemory":         {"cpus:1", "mem:1", "cpus:1,mem:1", true},
	} {
		t.Run(name, func(t *testing.T) {
			r := stage(t, fmt.Sprintf(`slave size=cpus:2,mem:4,gpus:2
				role name=web guarantee=%s preempt=guarantee
				role name=ml guarantee=%s preempt=guarantee
				work role=web count=1 size=%s
				work role=ml count=1 size=cpus:2,mem:1,gpus:1`, tc.web, tc.ml, tc.needs), nil)
			r.start(1)
			r.read(r.cluster.Leading())
			assert.Equal(t, tc.reaches, r.findVictims(0, terms{}) != "", "the checker")

			r.start(0)
			assert.Equal(t, tc.reaches, r.preempted[1] > 0, "the master")
			assert.Nil(t, r.failed)
		})
	}
}

// Only the checker knows that b has preempted a, so the master acts as if it ignored truces.
func TestException_OnlyOldTasksAndPlainBorrowersDieInATruce(t *testing.T) {
	const whole, partial, share = "guarantee=cpus:2 preempt=guarantee", "guarantee=cpus:2,mem:1 preempt=guarantee", "preempt=share"
	for name, tc := range map[string]struct {
		claim    string
		keeps    int // the cpus that b is guaranteed
		age      time.Duration
		reported bool
	}{
		"PlainBorrower":         {whole, 3, 0, false},
		"YoungStraddler":        {whole, 4, truce - 10*time.Second, true},
		"OldStraddler":          {whole, 4, truce, false},
		"PartlyWithinGuarantee": {partial, 3, 0, true},
		"YoungTaskForAShare":    {share, 3, truce - 10*time.Second, true},
		"OldTaskForAShare":      {share, 3, truce, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := stage(t, fmt.Sprintf(`slave size=cpus:6,mem:8
				role name=a %s
				role name=b guarantee=cpus:%d preempt=guarantee
				work role=a count=1 size=cpus:2,mem:2
				work role=b count=2 size=cpus:3,mem:1`, tc.claim, tc.keeps), nil)
			r.start(1)
			r.cluster.Advance(tc.age)
			r.truces[r.number("a")][r.number("b")] = r.clock() + truce
			r.start(0)

			require.Equal(t, 1, r.preempted[1])
			require.Equal(t, tc.reported, r.failed != nil, "%v", r.failed)
			if tc.reported {
				assert.Contains(t, r.failed.text, "does not reach all of them")
			}
		})
	}
}

func TestException_OnlyARareMissOfSeveralVictimsIsTolerated(t *testing.T) {
	for name, tc := range map[string]struct {
		tasks     []task
		tolerated bool
	}{
		"TwoTasks":           {[]task{{work: 1}, {work: 1}, {work: 4}}, true},
		"OneTask":            {[]task{{work: 2}, {work: 4}}, false},
		"OneGang":            {[]task{{work: 3}, {work: 3}, {work: 4}}, false},
		"TwoTasksOrALastOne": {[]task{{work: 1}, {work: 1}, {work: 2}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := stage(t, `slave size=cpus:4,mem:4
				role name=a guarantee=cpus:4 preempt=guarantee
				work role=a count=1 size=cpus:2
				work role=b count=2 size=cpus:1
				work role=b count=1 size=cpus:2
				work role=b count=2 size=cpus:1 gang
				work role=a count=1 size=cpus:2`, nil)
			r.tasks = tc.tasks
			require.Positive(t, r.reportsAfter(func() []mastercore.QueuedDemand { return nil }))

			assert.Equal(t, tc.tolerated, r.failed.tolerated(500, 0), r.failed.text)
			assert.False(t, r.failed.tolerated(499, 0))
			assert.False(t, r.failed.tolerated(999, 1))
		})
	}
}
