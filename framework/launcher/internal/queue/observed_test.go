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

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// An openBatch is an Observed of the world, with the launches and acknowledgements that wait for it.
type openBatch struct {
	outcomes []core.Outcome
	jobs     []*record // by outcome; nil if the queue has no use for it
	deferred []func()
}

func (w *world) observe() {
	b := openBatch{outcomes: w.outcomes, deferred: w.deferred}
	w.outcomes, w.deferred = nil, nil
	for _, o := range b.outcomes {
		j := w.q.jobs[cmp.Or(o.Group, string(o.Task))]
		if j != nil && !j.placed {
			j = nil
		}
		b.jobs = append(b.jobs, j)
	}

	if len(w.observed) > 0 && len(b.outcomes) > 0 {
		w.overlaps++
	}
	w.observed = append(w.observed, b)
	w.step(Observed{b.outcomes})
}

func (w *world) persisted(outcomes int) {
	for len(w.observed) > 0 && len(w.observed[0].outcomes) <= outcomes {
		b := w.observed[0]
		w.observed[0] = openBatch{} // its records would keep the whole queue alive in heldBytes
		w.observed = w.observed[1:]
		outcomes -= len(b.outcomes)
		for i, j := range b.jobs {
			w.checkStored(j, &b.outcomes[i])
		}
		w.todo = append(w.todo, b.deferred...)
	}
	require.Zero(w.t, outcomes, "Persisted splits a batch")
}

// checkStored checks that the store has the beginning or the end of an attempt, or something later.
func (w *world) checkStored(j *record, o *core.Outcome) {
	ends := o.Kind == core.Ended || o.Kind == core.Retrying
	if j == nil || j.refused || o.Placed.Task == "" || !ends && o.Kind != core.Launching {
		return
	}
	if j.settled() && !j.inTable { // an earlier commit had its result, which has given way since
		return
	}

	stored, _, err := decodeFields(w.store[jobPrefix+j.id])
	require.NoError(w.t, err, j.id)

	r := stored.readRun()
	lacksAttempt := r == nil || r.attempts < o.Placed.Attempt
	if lacksAttempt || ends && r.attempts == o.Placed.Attempt && r.at != nil {
		w.t.Fatalf("%s: %v counts as persisted, but the store has %+v", o.Placed.Task, o.Kind, r)
	}
}

// Commits are rare beside outcomes, so several batches are open when one is refused or the leader
// changes. Each accepted job runs exactly once, and within its cap.
func TestHistories_OpenBatches(t *testing.T) {
	eachSeed(t, 5, 50, func(seed uint64, random *rand.Rand) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playOpenBatches(t, random) })
	})
}

func playOpenBatches(t *testing.T, random *rand.Rand) {
	const limit = 3
	w := newWorld(t)
	w.total = 8
	w.cfg.Window = 1 + random.IntN(8)
	runs := map[string]int{}
	w.onLaunch = func(task offer.Task) {
		id, _, _ := strings.Cut(string(task.ID), ".")
		runs[id]++
		capped := 0
		for _, other := range w.running {
			if other.Name == "capped" {
				capped++
			}
		}
		require.LessOrEqual(t, capped, limit)
	}

	var accepted []string
	submit := func(id string) {
		task := function(id, "f", strings.Repeat("x", minKeptPrefix))
		task.Retry = &core.Retry{Losses: core.Forever}
		if random.IntN(2) == 0 {
			task.Task.Name = "capped"
			task.Limit = &core.Limit{Key: "k", Running: limit}
		}
		w.request(Action{}, []Spec{{Task: &task}}, func(_ Answer, err error) {
			if err == nil {
				accepted = append(accepted, id)
			}
		})
	}
	reportAny := func(state offer.State) {
		running := slices.Sorted(maps.Keys(w.running))
		w.report(running[random.IntN(len(running))], state, nil)
	}

	w.lead()
	w.slowStore = true
	faults := 0 // with several batches open
	for step := range 400 {
		switch n := random.IntN(24); {
		case n < 5:
			submit(fmt.Sprint("j", step))
		case n < 14 && len(w.running) > 0:
			reportAny([]offer.State{offer.Running, offer.Finished}[n%2])
		case n < 20 && w.inFlight != nil:
			w.finishCommit()
		case n < 22 && w.inFlight != nil && len(w.observed) > 1:
			faults++
			w.failCommit(random)
		default:
			w.pass(time.Duration(random.IntN(100)) * time.Millisecond)
		}
		w.settle()
		w.check()
	}
	require.NotZero(t, faults)

	w.slowStore = false
	for round := 0; w.q.open > 0; round++ {
		require.Less(t, round, 1000, "jobs are stuck")
		for len(w.running) > 0 {
			reportAny(offer.Finished)
		}
		w.pass(time.Second)
	}
	require.Empty(t, w.unacked)
	for _, id := range accepted {
		require.Equal(t, 1, runs[id], id)
		require.Equal(t, succeeded, w.q.jobs[id].state, id)
	}
}

// failCommit refuses the commit in flight, or changes the leader before or after it is applied.
func (w *world) failCommit(random *rand.Rand) {
	switch n := random.IntN(5); n {
	case 3:
		w.apply(w.inFlight)
		w.lead()
	case 4:
		w.lead()
	default:
		w.inFlight = nil
		w.step(Committed{Result: []StoreResult{Busy, Full, Conflict}[n]})
	}
}

func playLines(t *testing.T, lines ...string) *player {
	p := &player{world: newWorld(t), callers: map[string]*Request{}}
	for _, line := range lines {
		p.run(line)
	}
	return p
}

func TestObserved_BatchWithoutChangesWaitsItsTurn(t *testing.T) {
	p := playLines(t, "start", "submit a,b", "store slow", "finish a", "progress b")
	require.Len(t, p.observed, 2)
	require.Len(t, p.unacked, 1)

	p.run("commit")
	require.Empty(t, p.observed)
	require.Empty(t, p.unacked)
}

func TestObserved_CancelMakesRoomInAFullStore(t *testing.T) {
	p := playLines(t, "start cpus=1", "submit a,x")
	p.limit = p.storedBytes()
	p.run("finish a result=r times=2000")
	require.True(t, p.c.Live("x"), "it is placed")
	require.Contains(t, p.run("cancel x")+p.run("pass for=1s"), "cancel x: ok")
	require.NotContains(t, p.store, jobPrefix+"x")
}

// The record of a job that was placed before the first refusal counts an attempt, so it is not deleted.
func TestObserved_CancelOfAnEarlierPlacementWaitsForRoom(t *testing.T) {
	p := playLines(t, "start cpus=1", "submit a,x", "store slow", "finish a result=r times=2000")
	p.limit = p.storedBytes()
	p.slowStore = false
	require.NotContains(t, p.run("cancel x")+p.run("pass for=1s"), "cancel x: ok")

	require.Contains(t, p.run("store ok")+p.run("pass for=1s"), "cancel x: ok")
	require.Equal(t, cancelled, p.q.jobs["x"].state)
	require.Empty(t, p.running)
}

// After a stall, the starts that waited for the store meet those of the present period, and no others.
func TestObserved_StartsDoNotPileUpInAStall(t *testing.T) {
	for _, period := range []time.Duration{time.Second, maxLead / 10} {
		p := playLines(t, "start", fmt.Sprint("submit a last=60 key=k starts=2 per=", period), "store slow")
		p.pass(20 * period)
		require.Equal(t, 4, strings.Count(p.run("store ok"), "launch "), period)
	}
}

// A job keeps its place in the journal, so its attempt can be stored before the end that made room.
func TestObserved_LaunchWaitsForTheEndThatMadeRoom(t *testing.T) {
	for _, takeover := range []bool{false, true} {
		p := playLines(t, "start", "submit a key=k running=1", "store slow", "submit first held=1")
		b := function("b", "f", "")
		b.Limit = &core.Limit{Key: "k", Running: 1}
		b.Retry = &core.Retry{Losses: core.Never}
		p.ask(Action{}, b)
		for i := range 12 { // they fill the commit
			p.run(fmt.Sprintf("submit filler%d held=1 input=x times=100000", i))
		}
		p.run("finish a")
		p.run("commit")
		p.run("commit")
		for _, id := range []string{"a", "b"} {
			stored, _, err := decodeFields(p.store[jobPrefix+id])
			require.NoError(t, err)
			require.True(t, stored.launched(), id)
		}
		require.Empty(t, p.running)

		if takeover {
			p.run("takeover")
		}
		out := p.run("store ok") + p.run("pass for=5m")
		require.Equal(t, succeeded, p.q.jobs["a"].state)
		require.Equal(t, 1, strings.Count(out, "launch b"), "%s %+v", out, p.job("b"))
	}
}
