package queue

import (
	"encoding/json"
	"flag"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

var writeFinalFixture = flag.String("write-final-fixture", "", "write the records of TestFinal_OpensFixture to this new file")

const notifyTwice = "start\nsubmit a deadline=2h\nsuspend a workflow=1 final=first\nsuspend a.2 final=second\n"

func TestFinal_RunsLastFirstThroughTakeovers(t *testing.T) {
	for ending, want := range map[string]string{
		"finish a.3 result=7":                                "succeeded TASK_FINISHED attempts=3 7\n",
		"suspend a.3 wait=w signal=s\ncancel a":              "cancelled TASK_KILLED",
		"suspend a.3 wait=w signal=s\npass for=2h":           "failed .*its deadline of 2h",
		"suspend a.3 children=c more=1\nfail a.4 error=full": "failed TASK_FAILED attempts=4 full\n",
		"cancel a": "cancelled TASK_KILLED",
		"suspend a.3 cleanup=undo\nfail a.4 error=full\nfinish a:undo~cleanup": "failed TASK_FAILED attempts=4 full\n",
		"suspend a.3 cleanup=undo\ncancel a\nfinish a:undo~cleanup":            "cancelled TASK_KILLED",
		"suspend a.3 cleanup=undo\ncancel_without_cleanups a":                  "cancelled TASK_KILLED",
	} {
		p := newPlayer(t)
		p.run(notifyTwice + ending)
		told := p.givenTo("a:second~end1~cleanup").Ending
		for _, id := range []offer.TaskID{"a:second~end1~cleanup", "a:first~end1~cleanup"} {
			require.NotContains(t, p.run("takeover\ncancel a\ncancel_all"), "error")
			require.Equal(t, []offer.TaskID{id}, slices.Collect(maps.Keys(p.running)), ending)
			require.Equal(t, "runs its final calls", p.q.why(p.q.jobs["a"]))
			require.Equal(t, told, p.givenTo(id).Ending)
			p.run("finish " + string(id))
		}

		require.Regexp(t, want, p.run("lookup a"))
		outcome := p.q.jobs["a"].outcome("a")
		require.Equal(t, []any{outcome.State, outcome.Reason, outcome.Message}, []any{told.State, told.Reason, told.Message}, ending)
		require.Equal(t, "forget a: ok\n", p.run("takeover\nforget a"))
	}
}

// The slave confirms no kill until the test ends the attempt itself.
func TestFinal_WaitsForTheEndOfSteps(t *testing.T) {
	for name, c := range map[string]struct {
		step   offer.TaskID
		script string
	}{
		"Attempt":  {"a.3", "cancel a"},
		"Cancel":   {"a:c", "suspend a.3 children=c\ncancel a"},
		"Deadline": {"a:c", "suspend a.3 children=c\npass for=2h"},
		"Failure":  {"a:c", "suspend a.3 children=c more=1\nfail a.4 error=full"},
		"Orphan": {"a:c:g", "suspend a.3 children=c\nsuspend a:c children=g more=1\n" +
			"fail a:c.2 permanent=1\nfail a.4 error=full"},
		"OrphanAfterSuccess": {"a:c:g", "suspend a.3 children=c\nsuspend a:c children=g more=1\n" +
			"fail a:c.2 permanent=1\nfinish a.4"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, meanwhile := range []string{"pass for=1m", "takeover\npass for=1m"} {
				p := newPlayer(t)
				p.silent = true
				p.run(notifyTwice + c.script + "\n" + meanwhile)
				require.Equal(t, []offer.TaskID{c.step}, p.runningIDs(), meanwhile)
				if c.step != "a.3" { // the job would be running, not waiting
					require.Contains(t, p.q.why(p.q.jobs["a"]), "final calls once its children have ended")
				}

				p.run("finish " + string(c.step))
				require.Equal(t, []offer.TaskID{"a:second~end1~cleanup"}, p.runningIDs(), meanwhile)
			}
		})
	}
}

func TestFinal_CanBeRetriedWhileItsJobWaits(t *testing.T) {
	p := newPlayer(t)
	p.run(notifyTwice + "finish a.3 result=7\npostpone a:second~end1~cleanup for=1h")
	require.Equal(t, backingOff, p.q.jobs["a:second~end1~cleanup"].state)
	require.Contains(t, p.run("retry a:second~end1~cleanup"), "launch a:second~end1~cleanup.2")

	p.run("fail a:second~end1~cleanup.2 permanent=1")
	require.Contains(t, p.run("retry a:second~end1~cleanup"), "launch a:second~end1~cleanup.3")
	require.Equal(t, "7", string(p.givenTo("a:second~end1~cleanup.3").Ending.Data))
	require.NotContains(t, p.run("finish a:first~end1~cleanup\nfinish a:second~end1~cleanup.3"), "failed")
	require.Contains(t, p.run("lookup a"), "succeeded")
}

func TestFinal_LeavesTheJobRetriable(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a workflow=1 final=n\nfail a.2 error=full\nfail a:n~end1~cleanup permanent=1\ntakeover")
	require.Contains(t, p.run("retry a"), "launch a.3")
	require.Equal(t, []string{"n"}, p.givenTo("a.3").Finals)

	require.Contains(t, p.run("finish a.3 result=7"), "launch a:n~end2~cleanup")
	require.Equal(t, "clean-ups of a failed: [n]\n", p.run("fail a:n~end2~cleanup permanent=1"))
	require.Contains(t, p.run("lookup a"), "succeeded")

	p.run("takeover\nretry a:n~end1~cleanup\nretry a:n~end2~cleanup")
	require.Equal(t, int(offer.Failed), p.givenTo("a:n~end1~cleanup.2").Ending.State)
	require.Equal(t, "7", string(p.givenTo("a:n~end2~cleanup.2").Ending.Data))
}

func TestFinal_HandlesNoStepsFailure(t *testing.T) {
	for name, ending := range map[string]string{
		"failed":    "fail a:pay permanent=1\npass for=1s\nfail a.3 permanent=1",
		"cancelled": "cancel a\npass for=1s\nkilled a:pay",
	} {
		p := newPlayer(t)
		p.run("start\nsubmit a\nsuspend a workflow=1 final=n\nsuspend a.2 workflow=1 children=pay\npass for=1s\n" + ending)
		p.run("pass for=1s\nfinish a:n~end1~cleanup\ntakeover")
		require.Contains(t, p.run("retry a"), "pay:restart", name)
	}
}

func TestFinal_LastsThroughRounds(t *testing.T) {
	p := newPlayer(t)
	require.NotContains(t, p.run(notifyTwice+"suspend a.3 next=1\npass for=1s"), "~cleanup")
	require.Empty(t, p.givenTo("a.4").Finals)

	p.run("suspend a.4 round=1 final=second input=new\ntakeover\ncancel a")
	require.Equal(t, "new", p.inputOf("a:@1:second~end1~cleanup"))
	require.Contains(t, p.run("finish a:@1:second~end1~cleanup"), "launch a:@1:first~end1~cleanup")
}

// Every later release must go on with jobs that run their final calls.
func TestFinal_OpensFixture(t *testing.T) {
	p := newPlayer(t)
	if *writeFinalFixture != "" {
		p.run(notifyTwice + "fail a.3 error=full\nsuspend a:second~end1~cleanup wait=nap for=1m")
		text, _ := json.MarshalIndent(p.store, "", " ")
		require.NoError(t, os.WriteFile(*writeFinalFixture, append(text, '\n'), 0o644))
		p = newPlayer(t)
	}
	text, err := os.ReadFile("testdata/records/finals.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &p.store))

	p.run("start\npass for=1m")
	require.Contains(t, string(p.givenTo("a:second~end1~cleanup.2").Ending.Data), "full")
	require.Contains(t, p.run("finish a:second~end1~cleanup.2\nfinish a:first~end1~cleanup\nlookup a"), "failed TASK_FAILED attempts=3 full\n")
}
