package controllercore

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// A world is a core that has loaded the fixture, with a store that is too full for large commits.
type world struct {
	*Core
	time    time.Time
	entries []keyvalue.Entry
	effects []Effect
}

func open(t *testing.T, epoch uint64, pass func(Input, *Result)) *world {
	return openFile(t, "testdata/store-v1.txt", "", epoch, pass)
}

func openFile(t *testing.T, path, build string, epoch uint64, pass func(Input, *Result)) *world {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	w := &world{time: time.Date(2030, 1, 1, 0, 0, 30, 0, time.UTC), Core: New(Config{Kind: "script", Version: 1, Role: "*",
		Build: func() string { return build },
		Pass: func(in Input) Result {
			r := Result{Status: in.Status}
			if pass != nil {
				pass(in, &r)
			}
			return r
		}})}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		w.entries = append(w.entries, keyvalue.Entry{Key: key, Value: []byte(value)})
	}
	w.step(Loaded{Entries: w.entries, Epoch: epoch})
	return w
}

func (w *world) step(ev Event) {
	for _, e := range w.Step(w.time, ev, nil) {
		w.effects = append(w.effects, e)
		if c, is := e.(Commit); is {
			done := Committed{Token: c.Token}
			if len(c.Changes[0].Value) > 10_000 {
				done.Err = offer.Refuse(offer.ReasonLimitReached, "full")
			}
			w.step(done)
		}
	}
}

func (w *world) run(d time.Duration) {
	end := w.time.Add(d)
	for at := w.Deadline(); !at.IsZero() && !at.After(end); at = w.Deadline() {
		w.time = at
		w.step(Tick{})
	}
	w.time = end
}

func effectsOf[E any](w *world) (all []E) {
	for _, e := range w.effects {
		if e, is := e.(E); is {
			all = append(all, e)
		}
	}
	return all
}

// The fixture was written by the first version of the format, and must never change.
func TestLoad_OpensFixture(t *testing.T) {
	w := open(t, 2, nil)
	for _, e := range w.entries {
		path := strings.Split(e.Key+"//", "/")
		o, _ := w.objects.Get(path[1])
		switch path[0] + "/" {
		case objectPrefix:
			require.JSONEq(t, string(e.Value), string(entry("", &o.Record).Value))
		case taskPrefix:
			task, _ := o.tasks.Get(path[2])
			require.JSONEq(t, string(e.Value), string(entry("", &task.taskRecord).Value))
		case templatePrefix:
			task, _ := o.tasks.Get(path[2])
			text, _ := w.encoder.Append(nil, task.template)
			require.JSONEq(t, string(e.Value), string(text))
		}
	}
	require.Equal(t, Stats{Counters: Counters{Passes: 5}, Objects: 5, Deleting: 1, Tasks: 6, Ready: 3}, w.Stats())
	require.Len(t, effectsOf[Launch](w), 4)
	require.Equal(t, []Kill{{"script~db~1~in69ofleeu", true, true}}, effectsOf[Kill](w))
	require.Equal(t, []Wipe{{"script~db~3~in69ofleew", "script"}}, effectsOf[Wipe](w))
	require.Equal(t, []SetBudget{{Name: "db", MinRunning: 1}}, effectsOf[SetBudget](w))
}

func TestLoad_HoldsPassesAfterARestore(t *testing.T) {
	w := open(t, 1<<20, nil)
	w.run(recovery.SlaveReturn)
	require.Zero(t, w.counters)
	w.run(restoreHold)
	require.Equal(t, Counters{Passes: 5, Commits: 1}, w.counters)
	require.Equal(t, []keyvalue.Change{{Key: epochKey, Value: []byte("1048576")}, entry(restoredKey, w.restored)}, effectsOf[Commit](w)[0].Changes)
}

func TestProblems_ComeAndGo(t *testing.T) {
	failure := "broken"
	w := open(t, 2, func(in Input, r *Result) {
		if in.Name == "once" {
			r.Err = failure
		}
	})
	after := func(d time.Duration) (text string) {
		w.run(d)
		lists := effectsOf[SetProblems](w)
		for _, p := range lists[len(lists)-1] {
			text += fmt.Sprint(p.Code, " ", p.Subject, ";")
			if p.Code == "object-crash-loop" {
				require.Zero(t, p.Since, "its age must not restart with each failure")
			}
		}
		return text
	}
	require.Equal(t, "object-crash-loop script/crash;object-failing script/once;", after(reviewEvery))
	failure = ""
	require.Equal(t, "object-deletion-stuck script/owned;", after(crashWindow))
	w.step(Asked{Request: Request{Verb: Delete, Name: "owned", Force: true}})
	require.Empty(t, after(reviewEvery))
	require.Zero(t, w.Deadline())
}

func TestProblems_SayHowToCorrectAFailingDeletion(t *testing.T) {
	adviceFor := func(failure string) map[string]string {
		w := open(t, 2, func(in Input, r *Result) {
			if in.Deleting {
				r.Err = failure
			}
		})
		w.run(crashWindow)
		advice := map[string]string{}
		lists := effectsOf[SetProblems](w)
		for _, p := range lists[len(lists)-1] {
			if p.Subject == "script/owned" {
				advice[p.Code] = p.Advice
			}
		}
		return advice
	}

	// The package problemlist knows a failing deletion by the second command.
	const commands = "`meros get script owned --json`.*`meros apply FILE`"
	failing := adviceFor("no such place")
	require.Regexp(t, commands, failing["object-failing"])
	require.Regexp(t, commands, failing["object-deletion-stuck"])

	waiting := adviceFor("")
	require.Contains(t, waiting, "object-deletion-stuck")
	require.NotRegexp(t, commands, waiting["object-deletion-stuck"], "the spec would be refused")
}

func TestDrain_EndsUnlessConfirmed(t *testing.T) {
	var draining bool
	w := open(t, 2, func(in Input, _ *Result) {
		if in.Name == "gang" {
			draining = in.Tasks[0].Draining
		}
	})
	w.step(Draining{Slave: "s-1"})
	w.step(Resubscribed{})
	w.step(Draining{Slave: "s-1"})
	w.run(time.Minute)
	require.True(t, draining)
	w.step(Resubscribed{})
	w.run(time.Minute)
	require.False(t, draining)
}

func TestSlaves_PassNeedsAList(t *testing.T) {
	w := open(t, 2, func(in Input, r *Result) {
		if in.Name == "gang" && len(in.Slaves) == 0 {
			r.SawSlaves, r.Stops = true, []string{"0"}
		}
	})
	w.step(SlavesListed{Err: "denied"})
	in, _ := w.Input("gang")
	require.Equal(t, "Slaves: denied", in.Error)
	w.step(SlavesListed{Slaves: []offer.ListedSlave{{ID: "s-1"}}})
	w.run(time.Minute)
	require.Zero(t, w.Stats().Failing)
	require.Zero(t, w.counters.Commits)
}

func TestFullStore_AllowsDeletion(t *testing.T) {
	w := open(t, 2, nil)
	w.step(Reported{1, []core.Outcome{{Kind: core.Changed, Task: "script~crash~0~in69ofpnhm", Progress: &core.Progress{},
		Status: offer.Status{State: offer.Running, Data: make([]byte, 20_000)}}}})
	require.NotNil(t, effectsOf[Stored](w)[0].Err)
	w.step(Asked{Request: Request{Verb: Delete, Name: "crash", Force: true}})
	w.run(time.Minute)
	require.NotContains(t, w.Names(), "crash")
}

func TestResults_StayWithinTheOwnersCap(t *testing.T) {
	w := open(t, 2, func(in Input, r *Result) {
		if in.Name == "owned" && len(in.Tasks) == 0 {
			for _, key := range []string{"a", "b", "c"} {
				r.Starts = append(r.Starts, Start{Key: key, Template: Template{Task: &core.Task{}}})
			}
		}
	})
	ask := effectsOf[Authorize](w)[0]
	w.effects = nil
	w.step(Authorized{Token: ask.Token, Name: ask.Name, Starts: ask.Starts, Share: &Share{Usage{Bytes: 6000}, Usage{Bytes: 9000}}})
	require.Contains(t, string(effectsOf[Commit](w)[0].Changes[0].Value), `"OwnBytes":6000,"AllBytes":9000`, "for the next leader")
	var ends []core.Outcome
	for i, size := range []int{5000, 2000, smallResultBytes} {
		ends = append(ends, core.Outcome{Kind: core.Ended, Task: effectsOf[Launch](w)[i].Task, Progress: &core.Progress{},
			Status: offer.Status{State: offer.Finished, Data: make([]byte, size)}})
	}
	w.step(Reported{1, ends})
	in, _ := w.Input("owned")
	require.Len(t, in.Tasks[0].Status.Data, 5000)
	require.Empty(t, in.Tasks[1].Status.Data)
	require.Regexp(t, "2000 bytes was dropped.*its owner would have.*at most 6000", in.Tasks[1].Status.Message)
	require.Len(t, in.Tasks[2].Status.Data, smallResultBytes)
}

func TestLoad_WaitsForSlavesOnlyAfterTheResume(t *testing.T) {
	w := open(t, 2, nil)
	w.Core, w.effects = New(w.cfg), nil
	w.step(Loaded{Entries: w.entries, Epoch: 1 << 20, OnHold: true})
	w.run(time.Hour)
	require.Zero(t, w.counters.Passes)
	require.True(t, slices.ContainsFunc(w.problems.reported, func(p offer.Problem) bool { return p.Code == "resume-starts-work" }))

	w.step(Resumed{})
	w.run(recovery.SlaveReturn)
	require.Zero(t, w.counters.Passes)
	require.False(t, slices.ContainsFunc(w.problems.reported, func(p offer.Problem) bool { return p.Code == "resume-starts-work" }))
	w.run(restoreHold)
	require.NotZero(t, w.counters.Passes)
}
