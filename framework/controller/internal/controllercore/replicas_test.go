package controllercore

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// openShop loads an object with one ready copy in its set web. The fixture must never change.
func openShop(t *testing.T, epoch uint64, pass func(Input, *Result)) *world {
	return openFile(t, "testdata/store-replicas.txt", "", epoch, pass)
}

func (w *world) setCopyState(state offer.State) {
	const id = "script~shop~web-1~in69ofpnhm"
	w.step(Reported{1, []core.Outcome{{Kind: core.Changed, Task: id, Progress: &core.Progress{},
		Placed: core.Placed{Task: id, Slave: "s-1"}, Status: offer.Status{State: state}}}})
}

func (w *world) stored(key string) (last string) {
	for _, commit := range effectsOf[Commit](w) {
		for _, change := range commit.Changes {
			if change.Key == key {
				last = string(change.Value)
			}
		}
	}
	return last
}

func TestLoad_OpensFixtureWithReplicas(t *testing.T) {
	w := openShop(t, 2, nil)
	budget := offer.Budget{Name: "shop~web", MinRunning: 1}
	require.Equal(t, []SetBudget{SetBudget(budget)}, effectsOf[SetBudget](w))
	require.Equal(t, budget, effectsOf[Launch](w)[0].Saved.Task.Task.Budget)

	in, _ := w.Input("shop")
	require.Equal(t, "web", in.Histories[0].Set)
	require.Equal(t, time.Date(2029, 12, 31, 22, 0, 0, 0, time.UTC), in.Restored)
	require.JSONEq(t, string(w.entries[0].Value), string(entry("", &in.Record).Value))
}

func TestShortage_IsListedAfterAMinute(t *testing.T) {
	w := openShop(t, 2, nil)
	w.run(time.Hour)
	w.setCopyState(offer.Unreachable)
	w.run(shortAllowance - time.Second)
	require.Empty(t, w.problems.reported)

	w.run(2 * reviewEvery)
	require.Len(t, w.problems.reported, 1)
	p := w.problems.reported[0]
	require.Equal(t, "object script/shop has 0 of at least 1 tasks ready in its set web", p.String())
	require.Equal(t, "object-unavailable", p.Code)
	require.Equal(t, offer.SeverityCritical, p.Severity)

	w.setCopyState(offer.Running)
	w.run(Settled + 2*reviewEvery)
	require.Empty(t, w.problems.reported)
}

// A kind that only calls Protect gets the problem too. A slow first start is a notice at first.
func TestShortage_OfProtectedTasks(t *testing.T) {
	w := openShop(t, 2, func(in Input, r *Result) {
		r.Protect = new(5)
		if len(in.Tasks) == 1 {
			r.Starts = []Start{{Key: "main", Template: Template{Task: &core.Task{Task: offer.Task{Endless: true}}}}}
		}
	})
	w.run(shortAllowance + 2*reviewEvery)
	require.Equal(t, "has 0 of at least 1 tasks ready", w.problems.reported[0].Message)
	require.Equal(t, offer.SeverityInfo, w.problems.reported[0].Severity)
	w.run(stuckAfter)
	require.Equal(t, offer.SeverityCritical, w.problems.reported[0].Severity)
}

func TestProblems_OfAPass(t *testing.T) {
	notices := slices.Repeat([]offer.Problem{{Code: "notice", Subject: "another", Severity: offer.SeverityInfo}}, offer.MaxProblems)
	next := Result{Problems: append(notices, offer.Problem{Code: "run-missed", Message: "has missed a run"})}
	w := openShop(t, 2, func(_ Input, r *Result) { r.Problems, r.Err = next.Problems, next.Err })
	passAgain := func(r Result) {
		next = r
		w.step(Draining{Slave: "s-1", Cancelled: w.drains.Has("s-1")})
		w.run(time.Minute)
	}

	w.run(reviewEvery)
	require.Equal(t, "object script/shop has missed a run", w.problems.reported[0].String(), "notices do not crowd it out")
	require.Equal(t, "script/shop", w.problems.reported[1].Subject)

	passAgain(Result{Err: "broken"})
	require.Equal(t, "run-missed", w.problems.reported[1].Code, "only a successful pass ends it")
	passAgain(Result{})
	require.Empty(t, w.problems.reported)
}

func TestRestored_IsTheTimeOfTheResume(t *testing.T) {
	var seen time.Time
	w := openShop(t, 2, func(in Input, _ *Result) { seen = in.Restored })
	w.Core = New(w.cfg)
	w.step(Loaded{Entries: w.entries, Epoch: 1 << 20, OnHold: true})
	w.run(time.Hour)

	resumed := w.time
	w.step(Resumed{})
	w.run(time.Minute)
	require.Equal(t, resumed, seen)
	require.Equal(t, `"2030-01-01T01:00:30Z"`, w.stored(restoredKey))
}

// The policy may have withdrawn what the outdated revision needs. The update must go on without it.
func TestStandIns_PauseAfterARefusal(t *testing.T) {
	w := open(t, 2, func(in Input, r *Result) {
		if in.Name == "owned" && !in.NoStandIns {
			r.Starts = []Start{{Key: "1", StandIn: true, Template: Template{Task: &core.Task{}}}}
		}
	})
	ask := effectsOf[Authorize](w)[0]
	w.step(Authorized{Token: ask.Token, Name: ask.Name, Err: "denied"})
	w.run(time.Minute)
	in, _ := w.Input("owned")
	require.Empty(t, in.Error)

	w.run(standInPause)
	in, _ = w.Input("owned")
	require.False(t, in.NoStandIns)
}

func TestLoad_OpensFixtureWithOutdatedCopy(t *testing.T) {
	w := openFile(t, "testdata/store-outdated.txt", "", 2, nil)
	in, _ := w.Input("shop")
	require.True(t, in.Tasks[0].Status.Outdated)
	require.Equal(t, "0123456789ab", in.Histories[0].Build)
}

// An earlier release may have acknowledged the slave's status, so the master's answer counts too.
func TestOutdated_IsSetByAnybodyAndClearedByTheSlave(t *testing.T) {
	const id = "script~shop~web-1~in69ofpnhm"
	w := openShop(t, 2, nil)
	outdatedAfter := func(st offer.Status) bool {
		w.step(Reported{1, []core.Outcome{{Kind: core.Changed, Task: id, Progress: &core.Progress{},
			Placed: core.Placed{Task: id, Slave: "s-1"}, Status: st}}})
		in, _ := w.Input("shop")
		return in.Tasks[0].Status.Outdated
	}

	require.True(t, outdatedAfter(offer.Status{State: offer.Running, Outdated: true}))
	require.True(t, outdatedAfter(offer.Status{State: offer.Unreachable}))
	require.True(t, outdatedAfter(offer.Status{State: offer.Running}))
	require.False(t, outdatedAfter(offer.Status{State: offer.Running, UUID: offer.UUID{1}}))
}

func TestLoad_OnlyMarkedTasksCheckTheirFields(t *testing.T) {
	for file, want := range map[string]bool{"store-replicas.txt": false, "store-checks-fields.txt": true} {
		w := openFile(t, "testdata/"+file, "", 2, nil)
		require.Equal(t, want, effectsOf[Launch](w)[0].Saved.ChecksFields, file)
	}
}
