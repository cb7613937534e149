package queue

import (
	"cmp"
	"flag"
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

var writeParkedFixture = flag.String("write-parked-fixture", "", "write the records of TestPark_OpensFixture to this new file")

// playStall plays the verbs park, decline and refuse.
func (p *player) playStall(verb string, id offer.TaskID) {
	r := envelope.Report{Kind: envelope.Unknown}
	switch verb {
	case "decline":
		r = envelope.Report{Kind: envelope.BadInput, Fault: envelope.FaultField, Text: "it lacks a field", Program: p.args["program"],
			Difference: &envelope.Waiver{Fields: []string{cmp.Or(p.args["field"], "Cents")}}}
	case "park":
		r = envelope.Report{Kind: envelope.Postponed, Fault: cmp.Or(p.args["fault"], envelope.FaultChanged), Text: "it differs", Program: p.args["program"]}
	}
	p.report(id, offer.Failed, r.Encode())
}

// stallAtRandom has the random histories cover all causes.
func (w *world) stallAtRandom(id offer.TaskID, random *rand.Rand) {
	p := &player{world: w, args: map[string]string{"program": fmt.Sprint(random.IntN(2))}}
	p.playStall([]string{"park", "refuse", "decline"}[random.IntN(3)], id)
}

func (p *player) given(id offer.TaskID) envelope.Attempt {
	require.Contains(p.t, p.running, id)
	head, _ := envelope.Split(p.running[id].Data)
	a, err := envelope.ParseAttempt(head)
	require.NoError(p.t, err)
	return a
}

// answerAll ends every attempt in the same way for some seconds, and counts them.
func (p *player) answerAll(seconds int, how string) (attempts int) {
	for range seconds {
		p.pass(time.Second)
		for ; len(p.running) > 0; attempts++ {
			p.run(how + " " + string(p.runningIDs()[0]))
		}
	}
	return attempts
}

func (p *player) submitMany(n int) {
	for i := range n {
		p.run(fmt.Sprint("submit j", i))
	}
}

const (
	oldHistory = "start\nsubmit a deadline=2h\nsuspend a cleanup=undo program=old\n" +
		`suspend a.2 children=pay input={"N":1} program=old` + "\nfinish a:pay\n"
	changeInput = `suspend a.3 children=more,pay input={"N":2} program=`
)

func TestPark_ChangedStep(t *testing.T) {
	p := newPlayer(t)
	p.run(oldHistory + changeInput + "new\ntakeover")
	require.Equal(t, "a: backing_off parked\na:pay: succeeded\n", p.run("reasons"))
	require.Equal(t, []StalledFunction{{Name: "f", Why: `step "pay" was stored with another input, which differs at ".N"`, Calls: 1}}, p.q.stalls.list(&p.q.schedules).Parked)
	p.run("pass for=5s")
	require.Equal(t, "old", p.given("a.4").Program, "an attempt that parks writes nothing")
	require.Contains(t, p.run("finish a.4\nlookup a"), "succeeded")
	require.Empty(t, p.q.stalls.list(&p.q.schedules).Parked)
}

// The suspension that parks the call is not carried out, and the loser of its race may never end.
func TestPark_AProbeDoesNotWaitForOpenSteps(t *testing.T) {
	const parkAfterRace = "start cpus=4\nsubmit a\nsuspend a children=x,y wait=w among=x,y workflow=1\nfinish a:x\n" +
		"suspend a.2 children=x input=1 workflow=1\n"
	for _, then := range []string{"pass for=5s", "takeover\npass for=5s", "retry a"} {
		p := newPlayer(t)
		p.run(parkAfterRace)
		require.Contains(t, p.run("reasons"), "a: backing_off parked")

		p.run(then)
		require.ElementsMatch(t, []offer.TaskID{"a.3", "a:y"}, p.runningIDs(), then)
	}
}

func TestPark_OnlyAfterAnotherProgram(t *testing.T) {
	require.Contains(t, newPlayer(t).run(oldHistory+changeInput+"old"), "launch a:undo~cleanup")
	for name, history := range map[string]string{
		"earlier release": strings.ReplaceAll(oldHistory, "program=old", ""),
		"two programs":    strings.Replace(oldHistory, "program=old", "program=older", 1),
	} {
		require.Contains(t, newPlayer(t).run(history+changeInput+"old\nreasons"), "a: backing_off parked", name)
	}

	p := newPlayer(t)
	p.run("start\npause step\nsubmit a\nsuspend a children=c name=step program=old")
	p.build = "ba9876543210"
	p.run("unpause step\nfinish a:c")
	require.Equal(t, envelope.MixedPrograms, p.given("a.2").Program, "another build has made the step's result")
}

func TestPark_CancellingAndDeadlinesWork(t *testing.T) {
	for _, ending := range []string{"cancel a", "hold a\npass for=2h"} {
		p := newPlayer(t)
		p.run(oldHistory + "park a.3 program=new\n" + ending)
		require.Equal(t, []offer.TaskID{"a:undo~cleanup"}, p.runningIDs())
		require.Empty(t, p.q.stalls.list(&p.q.schedules).Parked)
	}
}

func TestPark_OneProbeWakesAll(t *testing.T) {
	p := newPlayer(t)
	p.run("start")
	p.submitMany(100)
	p.answerAll(1, "park program=new")
	require.Equal(t, 12*9, p.answerAll(60, "park program=new"))
	require.Equal(t, 100, p.q.Stats(p.now).Names[0].Parked)
	require.Less(t, p.answerAll(10, "park program=newer"), 100+3*9, "a build that is no better gets each call once")
	require.Equal(t, 100, p.answerAll(5, "finish"))
}

func TestPark_PanicIsNotRepeated(t *testing.T) {
	for fault, again := range map[string]bool{envelope.FaultChanged: true, envelope.FaultPanic: false} {
		p := newPlayer(t)
		p.run("start\nsubmit a\npark a program=new fault=" + fault + "\npass for=1s")
		require.False(t, p.given("a.2").TryAgain)
		p.run("park a.2 program=new fault=known\npass for=5s")
		require.Equal(t, again, p.given("a.3").TryAgain)
		p.run("park a.3 program=new fault=known\nretry a")
		require.True(t, p.given("a.4").TryAgain)
		require.Len(t, p.q.jobs["a"].run.past, 1)
	}
}

func TestPark_CrashedProbeUsesNoRetry(t *testing.T) {
	p := newPlayer(t)
	p.run(oldHistory + "park a.3 program=new fault=panic\npass for=5s")
	for i, end := range []offer.State{offer.Failed, offer.Gone} {
		p.report(offer.TaskID(fmt.Sprint("a.", 4+i)), end, nil)
		p.settle()
		require.Contains(t, p.run("reasons"), "a: backing_off parked", end)
		p.run("pass for=5s")
	}
	require.Zero(t, p.q.jobs["a"].run.failures+p.q.jobs["a"].run.losses)
	require.Equal(t, []string{"new"}, p.given("a.6").Unable)
	require.False(t, p.given("a.6").TryAgain)

	p.report("a.6", offer.Running, envelope.Report{Kind: envelope.Running, Program: "newer"}.Encode())
	p.report("a.6", offer.Failed, nil)
	p.settle()
	require.Equal(t, []offer.TaskID{"a:undo~cleanup"}, p.runningIDs(), "another program has run the function")
}

func TestPark_LostProbeMayHaveRun(t *testing.T) {
	p := newPlayer(t)
	p.run("start")
	once := function("a", "f", "")
	once.Retry = &core.Retry{Losses: core.Never}
	p.must(Action{}, once)
	p.run("suspend a wait=nap program=old\npark a.2 program=new\npass for=5s")
	p.report("a.3", offer.Gone, nil)
	p.settle()
	require.Equal(t, failed, p.q.jobs["a"].state)
}

// No stall shows or wakes a group, so it would run again for ever.
func TestPark_MemberOfAGroupFails(t *testing.T) {
	p := newPlayer(t)
	p.run("start")
	group := &core.Group{ID: "g", Tasks: []core.Task{function("a", "f", ""), function("b", "f", "")}}
	p.request(Action{}, []Spec{{Group: group}}, func(_ Answer, err error) { require.NoError(t, err) })
	p.settle()
	p.run("park a program=new fault=panic")
	require.Equal(t, failed, p.q.jobs["g"].state)
}

// A retry takes back a wait that has timed out, which may have been the whole history.
func TestPark_NewHistoryHasANewAuthor(t *testing.T) {
	p := newPlayer(t)
	p.run(approvalTimesOut + "fail a.2\nretry a\nsuspend a.3 wait=nap program=new")
	require.Equal(t, "new", p.given("a.4").Program)
}

func TestNoWorker_CallsOfAServedFunctionWait(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit first\nfinish first\nforget first\ntakeover\nsubmit a")
	p.answerAll(2, "refuse")
	p.submitMany(100)
	require.Equal(t, 12, p.answerAll(60, "refuse"))
	require.Equal(t, []StalledFunction{{Name: "f", Calls: 101}}, p.q.stalls.list(&p.q.schedules).NoWorker)
	require.Contains(t, p.run("reasons"), "j7: waiting no_worker")
	require.Equal(t, 101, p.answerAll(5, "finish"))
	require.Empty(t, p.q.stalls.list(&p.q.schedules).NoWorker)
}

func TestNoWorker_WhichCallsFail(t *testing.T) {
	const step = "start\nsubmit a\nsuspend a children=c name=step wait=w signal=s"
	for name, c := range map[string]struct {
		script, build string
		option, fails bool
	}{
		"never served":          {script: "start\nsubmit a:c", fails: true},
		"option":                {script: "start\nsubmit b\nfinish b\nsubmit a:c", option: true, fails: true},
		"step of this build":    {script: step + " program=old", fails: true},
		"step of another build": {script: step + " program=old", build: "ba9876543210"},
		"step of release 6":     {script: step},
	} {
		p := newPlayer(t)
		p.cfg.FailUnknownFunctions = c.option
		p.run(c.script)
		p.build = c.build
		p.answerAll(60, "refuse")
		require.Equal(t, c.fails, p.q.jobs["a:c"].state == failed, name)
	}
}

func TestNoWorker_CleanupOutlastsItsDefaultDeadline(t *testing.T) {
	const id = "a:undo~cleanup"
	p := newPlayer(t)
	p.run(oldHistory + "cancel a\nrefuse " + id)
	p.cpus = 0
	p.pass(179 * time.Minute)
	p.cpus = 1
	p.pass(59 * time.Minute)
	require.Equal(t, running, p.q.jobs[id].state)
	p.run("progress " + id + ".2")
	p.pass(2 * time.Minute)
	require.Equal(t, failed, p.q.jobs[id].state, "the time for which it runs counts")
}

func TestVersion_ProgramOfEarlierReleaseParks(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a wait=meros-version-2 program=new")
	p.report("a.2", offer.Failed, envelope.Report{Kind: envelope.BadInput}.Encode())
	p.settle()
	require.Equal(t, "a: backing_off parked\n", p.run("reasons"))
}

func TestPark_OpensFixture(t *testing.T) {
	if *writeParkedFixture != "" {
		p := newPlayer(t)
		p.run(oldHistory + "park a.3 program=new fault=panic\nsubmit g name=g\nfinish g\nforget g\n" +
			"submit b\nsuspend b wait=meros-version-2 program=new\nsuspend b.2 wait=w signal=s program=new")
		p.saveStore(*writeParkedFixture)
	}
	p := openFixture(t, "parked.json")
	require.Contains(t, p.run("start\nsubmit g name=g\nrefuse g\nreasons"), "g: waiting no_worker")

	count := func(states ...job.State) job.Count { return p.q.count(&job.Filter{States: states}, "").Counts[0] }
	require.Equal(t, 1, count().Parked)
	require.Equal(t, map[int]int{0: 1, 2: 1}, count().Versions)
	require.Zero(t, count(job.Suspended).Parked)
	require.Equal(t, map[int]int{2: 1}, count(job.Suspended).Versions)

	p.run("pass for=1s")
	require.Equal(t, "old", p.given("a.4").Program)
	require.Equal(t, []string{"new"}, p.given("a.4").Unable)
	p.run("finish a.4")
	require.Equal(t, map[int]int{2: 1}, count().Versions)
}

// While memory is short, a call leaves the placement core for each delay. Its refusals must still add up.
func TestNoWorker_UnknownFunctionFailsWhileMemoryIsShort(t *testing.T) {
	attempts := func(hotBytes int64) int {
		p := newPlayer(t)
		p.cfg.HotBytes = hotBytes
		p.run("start")
		call := function("a", "f", strings.Repeat("x", 2*minCold))
		p.request(Action{}, []Spec{{Task: &call}}, func(_ Answer, err error) { require.NoError(t, err) })
		p.settle()
		n := p.answerAll(60, "refuse")
		require.Equal(t, failed, p.q.jobs["a"].state, "after %d attempts", n)
		return n
	}
	require.Equal(t, attempts(0), attempts(1))
}
