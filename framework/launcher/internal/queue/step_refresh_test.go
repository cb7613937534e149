package queue

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var writeRefreshFixture = flag.String("write-refresh-fixture", "", "write the records of TestRefresh_OpensFixture to this new file")

const (
	newBuild  = "ba9876543210"
	firstStep = `children=x name=step input={"N":1} max_time=1s deadline=3h program=old`
)

// failAfterDeploy ends while the replay a.2 runs, and the step a:x backs off after its second failure.
func failAfterDeploy(t *testing.T, options string) *player {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a workflow=1 " + firstStep + " " + options)
	require.Empty(t, p.run("fail a:x"), "the build that has started it would only repeat itself")
	p.build = newBuild
	require.Contains(t, p.run("pass for=2s\nfail a:x.2"), "launch a.2 job=a x:restart")
	return p
}

func (p *player) inputOf(id offer.TaskID) string {
	require.Contains(p.t, p.running, id)
	_, input := envelope.Split(p.running[id].Data)
	return string(input)
}

func TestRefresh_StepTakesOnlyTheNewOptions(t *testing.T) {
	for _, between := range []string{"pass for=0s", "takeover"} {
		p := failAfterDeploy(t, "")
		next, due := p.job("a:x").NextAttempt, p.q.jobs["a:x"].extras().Due
		p.run(between + "\n" + `suspend a.2 children=x name=step input={"N":1,"New":2} max_time=1m deadline=9h` + "\n" + between)
		require.Equal(t, next, p.job("a:x").NextAttempt)
		require.Equal(t, due, p.q.jobs["a:x"].extras().Due)
		require.Equal(t, 2, p.q.jobs["a:x"].run.failures)

		require.Equal(t, "launch a:x.3 job=a:x limit=1m0s\n", p.run("pass for=2s"))
		require.Equal(t, `{"N":1}`, p.inputOf("a:x.3"))
		replaysAgain := strings.Contains(p.run("pass for=20s\nfail a:x.3"), "launch a.3")
		require.Equal(t, between == "takeover", replaysAgain, "only the build of an adopted replay is unknown")
	}
}

func TestRefresh_RunningStepChangesAfterItsAttempt(t *testing.T) {
	p := failAfterDeploy(t, "")
	p.run("pass for=2s\n" + `suspend a.2 children=x name=step input={"N":1} max_time=1m`)
	require.Equal(t, "launch a:x.4 job=a:x limit=1m0s\n", p.run("fail a:x.3\npass for=2s"))
}

// The commit that is in flight has the step with its old template.
func TestRefresh_NewTemplateIsStored(t *testing.T) {
	p := failAfterDeploy(t, "")
	p.run("pass for=2s\nstore slow\n" + `suspend a.2 children=x name=step input={"N":1} max_time=1m` + "\ncommit")
	p.run("update a:x\nfail a:x.3")
	p.slowStore = false
	p.run("pass for=1s\ntakeover")
	require.Equal(t, job.Duration(time.Minute), p.job("a:x").Timeout)
}

func TestRefresh_AtMostOnceInTenSeconds(t *testing.T) {
	p := failAfterDeploy(t, "")
	p.run("suspend a.2 " + firstStep)
	p.build = ""
	require.NotContains(t, p.run("pass for=2s\nfail a:x.3"), "launch a.3")
	require.Contains(t, p.run("pass for=8s\nfail a:x.4"), "launch a.3")
}

func TestRefresh_ReplayGoesNoFurther(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=early workflow=1 program=old\nfinish a:early result=1\npass for=1s")
	p.run("suspend a.2 children=x,good,bad name=step wait=w signal=s for=1h program=old\npass for=1s")
	p.run("finish a:good\nfail a:bad permanent=1\nfail a:x")
	until := p.job("a").Why

	for i, build := range []string{newBuild, ""} {
		p.build = build
		replay := fmt.Sprint("a.", 3+i)
		out := p.run(fmt.Sprint("pass for=20s\nfail a:x.", 2+i))
		require.Contains(t, out, "launch "+replay+" job=a early:1 x:restart good:pending bad:pending\n")
		p.run("suspend " + replay + " children=x name=step wait=w signal=s for=1h")
		require.Equal(t, until, p.job("a").Why)
	}
	require.Contains(t, p.run("send a signal=s"), "x:pending good: bad:TASK_FAILED")
}

func TestRefresh_ReplayLeavesNoOrphan(t *testing.T) {
	p := failAfterDeploy(t, "")
	p.run("fail a.2")
	require.Equal(t, job.Cancelled, p.job("a:x").State)

	p = failAfterDeploy(t, "")
	p.run("finish a.2") // as code with a checkpoint may
	require.Equal(t, job.ReasonParked, p.job("a").Reason)
}

func TestRefresh_ChangedInputWaitsForARetry(t *testing.T) {
	const changed = ` children=x name=step input={"N":2} program=new`
	p := failAfterDeploy(t, "")
	p.run("pause step\nsuspend a.2" + changed + "\ntakeover")
	require.Contains(t, p.job("a").Why, "until a retry gives its failing step the new input")
	require.Equal(t, "input", p.job("a").ParkCause)

	p.run("retry a\ntakeover\nsuspend a.3" + changed + "\npass for=2s\nunpause step")
	require.Equal(t, job.Suspended, p.job("a").State)
	require.Empty(t, p.job("a").ParkCause)
	require.Equal(t, `{"N":2}`, p.inputOf("a:x.3"))
}

func TestRefresh_FilterFindsACallThatIsBeingProbed(t *testing.T) {
	const changed = ` children=x name=step input={"N":2} program=new`
	p := failAfterDeploy(t, "")
	p.run("pause step\nsubmit healthy\nsuspend a.2" + changed + "\npass for=1s")
	require.Equal(t, job.Running, p.job("a").State)

	require.Contains(t, p.run("retry_all state=backing_off top=yes"), "retry_all: 1")
}

func TestRefresh_CheckpointKeepsItsInput(t *testing.T) {
	p := failAfterDeploy(t, "")
	p.run("pass for=2s\nprogress a:x.3 checkpoint=1\nfail a:x.3\nretry a\n" + `suspend a.2 children=x name=step input={"N":2}`)
	require.Contains(t, p.job("a").Why, "until another build can continue it")
}

func TestRefresh_RetryGivesAnAddedField(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a workflow=1 " + firstStep + "\nfail a:x")
	require.Contains(t, p.run("retry a"), "launch a.2 job=a x:restart")
	p.run(`suspend a.2 children=x name=step input={"N":1,"New":2}` + "\npass for=2s")
	require.Equal(t, `{"N":1,"New":2}`, p.inputOf("a:x.2"))
}

func TestRefresh_WorksInAFullQueueAndWithAColdInput(t *testing.T) {
	input := func(fields string) string { return ` input={"Text":"` + strings.Repeat("x", 600) + `"` + fields + "}" }
	p := newPlayer(t)
	p.cfg.HotBytes = 1
	p.run("start max=2\nsubmit a\nsuspend a workflow=1 program=old children=x name=step retries=-1" + input("") + "\nfail a:x")
	p.build = newBuild
	p.run("pass for=12s\nfail a:x.2\ntakeover")
	require.True(t, p.q.jobs["a:x"].isCold())

	for _, replay := range []string{"a.2", "a.3"} { // the first one has the input fetched
		p.run("suspend " + replay + " children=x name=step retries=-1 max_time=1m" + input(`,"New":1`))
	}
	require.Contains(t, p.run("takeover\npass for=15s"), "launch a:x.3 job=a:x limit=1m0s")
	require.NotContains(t, p.inputOf("a:x.3"), "New")
}

// boundedAfterDeploy is failAfterDeploy for a step with so many retries.
func boundedAfterDeploy(t *testing.T, retries string) *player {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a workflow=1 " + firstStep + " retries=" + retries + "\nfail a:x")
	p.build = newBuild
	require.Contains(t, p.run("pass for=12s\nfail a:x.2"), "launch a.2 job=a x:restart")
	return p
}

func TestRefresh_ReachesAStepWithBoundedRetries(t *testing.T) {
	for retries, want := range map[string]job.State{"25": job.BackingOff, "1": job.Failed} {
		p := boundedAfterDeploy(t, "25")
		p.run(`suspend a.2 children=x name=step input={"N":1} max_time=1m retries=` + retries)
		require.Equal(t, "launch a:x.3 job=a:x limit=1m0s\n", p.run("pass for=30s"))
		require.False(t, p.q.jobs["a:x"].stuck, "it ends by itself, so it does not clog its function")

		p.run("fail a:x.3")
		require.Equal(t, want, p.job("a:x").State, "its earlier failures count")
	}
}

func TestRefresh_StepThatEndsDuringTheReplayStaysEnded(t *testing.T) {
	for end, shown := range map[string]string{"finish a:x.3 result=7": "x:7", "fail a:x.3": "x:TASK_FAILED"} {
		p := boundedAfterDeploy(t, "2")
		p.run("retry a\npass for=30s\n" + end + "\ntakeover")
		require.Empty(t, p.q.jobs["a"].replay().Accepted, "a later run must not take another input unasked")
		require.Equal(t, "launch a.3 job=a "+shown+"\n", p.run("suspend a.2 "+firstStep))

		p = boundedAfterDeploy(t, "2")
		p.run("hold a\n" + `suspend a.2 children=x name=step input={"N":2}` + "\npass for=30s\n" + end + "\nskip a\nrelease a")
		require.Equal(t, "launch a.4 job=a "+shown+"\n", p.run("suspend a.3"), "it has ended while the workflow was parked")
	}
}

// With a window of one, the step y is not in the placement core.
func TestRefresh_RetryReachesStepsThatFitNoSlave(t *testing.T) {
	for _, retry := range []string{"retry a", "retry a:x", "retry a\ntakeover"} {
		p := newPlayer(t)
		p.run("start window=1\nsubmit a\n" + `suspend a workflow=1 children=x,y name=step cpus=500 input={"N":1}`)
		require.Contains(t, p.run(retry), "launch a.2 job=a x:restart y:restart")

		p.run(`suspend a.2 children=x,y name=step input={"N":1,"New":2}` + "\ntakeover")
		require.Equal(t, []offer.TaskID{"a:x", "a:y"}, p.runningIDs())
		require.Equal(t, `{"N":1}`, p.inputOf("a:x"), "only a failing step takes a new input")
	}
}

func TestRefresh_WaitingStepKeepsItsPlaceIfTheReplayParks(t *testing.T) {
	p := newPlayer(t)
	p.run("start cpus=1\nsubmit a\nsuspend a workflow=1 children=x name=step cpus=2 input=1\nretry a")
	p.run("suspend a.2 children=x name=step input=2")
	require.Equal(t, job.ReasonParked, p.job("a").Reason)

	p.cpus = 2
	p.settle()
	require.Equal(t, "1", p.inputOf("a:x"))
}

// The placement core launches the step before the queue has read the replay's report.
func TestRefresh_RacingGrantWins(t *testing.T) {
	p := newPlayer(t)
	p.run("start cpus=1\nsubmit a\nsuspend a workflow=1 children=x name=step cpus=2\nretry a")
	p.play(strings.Fields("suspend a.2 children=x name=step max_time=1m"))
	p.cpus = 2
	p.offer()
	p.settle()
	p.check()
	require.Equal(t, []offer.TaskID{"a:x"}, p.runningIDs())
	require.Equal(t, job.Running, p.job("a:x").State)
	require.Zero(t, p.job("a:x").Timeout)

	require.Equal(t, "launch a:x.2 job=a:x limit=1m0s\n", p.run("fail a:x\npass for=2s"))
}

func (p *player) loseResult(id offer.TaskID) {
	p.report(id, offer.Failed, envelope.Report{Kind: envelope.TooLarge, Text: "the result has 70 KiB"}.Encode())
	p.settle()
}

func TestUnstoredResult_OnlyARetryRunsTheStepAgain(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=x,y name=step workflow=1")
	p.loseResult("a:x")
	p.run("park a:y\npass for=5s\nfinish a:y.2\ntakeover\nretry_all state=backing_off\npass for=10m")
	require.Empty(t, p.runningIDs())
	require.Equal(t, job.ReasonParked, p.job("a:x").Reason)
	require.Contains(t, p.job("a:x").Why, "has already run")
	require.True(t, p.q.jobs["a:x"].extras().Held, "a leader of an earlier release must not probe it")

	p.run("pause step\nretry a:x\ntakeover\nunpause step")
	require.Equal(t, []offer.TaskID{"a:x.2"}, p.runningIDs())
}

func TestUnstoredResult_OthersEnd(t *testing.T) {
	p := newPlayer(t)
	p.run(workflowHistory + "cancel a")
	p.loseResult("a:undo~cleanup")
	require.Equal(t, job.Failed, p.job("a:undo~cleanup").State)
	require.Contains(t, p.job("a:undo~cleanup").Error, "70 KiB")

	p = newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=x retries=none workflow=1")
	p.loseResult("a:x")
	require.Equal(t, job.Failed, p.job("a:x").State)
}

func TestWorkflow_RetryOfOnlyDelays(t *testing.T) {
	for name, c := range map[string]struct{ launcher, step, want *core.Retry }{
		"step":            {&core.Retry{}, &core.Retry{First: time.Minute}, &core.Retry{Failures: core.Forever, First: time.Minute}},
		"launcher":        {&core.Retry{Max: time.Hour}, nil, &core.Retry{Failures: core.Forever, Max: time.Hour}},
		"finite launcher": {&core.Retry{Failures: 3}, &core.Retry{Factor: 2}, &core.Retry{Failures: 3, Factor: 2}},
		"none":            {&core.Retry{}, &core.Retry{}, &core.Retry{}},
		"at most once":    {&core.Retry{}, &core.Retry{First: 1, Losses: core.Never}, &core.Retry{First: 1, Losses: core.Never}},
	} {
		p := newPlayer(t)
		p.cfg.Core.Retry = *c.launcher
		p.run(workflowHistory)
		step := core.Task{Retry: c.step}
		p.q.retryWithoutEnd(p.q.jobs["a"], envelope.Child{}, &step)
		require.Equal(t, c.want, step.Retry, name)
	}
}

func TestPassedOn_RestartsOnlyCurableChildren(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=f workflow=1\nsuspend a:f children=down,declined,unstored,cancelled,other")
	p.run("fail a:f:down,a:f:other\nfail a:f:declined permanent=1\ncancel a:f:cancelled")
	p.loseResult("a:f:unstored")
	p.report("a:f.2", offer.Failed, envelope.Report{Kind: envelope.Error, Failures: envelope.ChildSet{0b1111}}.Encode())
	p.settle()
	require.Contains(t, p.run("takeover\npass for=2s"), "down:restart declined:TASK_FAILED unstored:TASK_FAILED cancelled:TASK_KILLED other:TASK_FAILED")
	require.Contains(t, p.run("suspend a:f.3 children=down"), "launch a:f:down.2")
}

func TestPark_EachCallIsProbedWithinAMinute(t *testing.T) {
	testenv.Integration(t) // slow
	p := newPlayer(t)
	p.run("start")
	p.submitMany(35)
	p.answerAll(1, "park program=new")
	p.answerAll(60, "park program=new")
	for i := range 35 {
		require.Greater(t, p.job(fmt.Sprint("j", i)).Attempts, 1, i)
	}

	p = newPlayer(t)
	p.run("start cpus=400")
	p.submitMany(300)
	p.answerAll(1, "park program=new")
	p.pass(10 * time.Second)
	require.Len(t, p.running, 17, "16 at a time, and one more in each round in case those never end")
}

func TestPark_SameBuildIsNotToldToRollBack(t *testing.T) {
	for program, want := range map[string]string{"old": "the same build has taken another path", "new": "until another build"} {
		p := newPlayer(t)
		p.run(workflowHistory + changeInput + program + "\ntakeover")
		require.Contains(t, p.job("a").Why, want)
	}
}

func TestBackoff_JobsThatFailTogetherReturnApart(t *testing.T) {
	for _, retry := range []core.Retry{{Failures: 5, First: time.Minute, Max: time.Hour}, {Failures: 5, First: time.Minute, Max: time.Minute}} {
		p := newPlayer(t)
		p.run("start")
		seconds := map[time.Duration]bool{}
		for i := range 40 {
			call := function(fmt.Sprint("j", i), "f", "")
			call.Retry = &retry
			p.must(Action{}, call)
			p.run(fmt.Sprint("fail j", i))
			delay := p.job(fmt.Sprint("j", i)).NextAttempt.Sub(p.now)
			require.InDelta(t, 60, delay.Seconds(), 6)
			require.True(t, delay <= retry.Max && (delay >= retry.First || retry.First == retry.Max), delay)
			seconds[delay.Truncate(time.Second)] = true
		}
		require.GreaterOrEqual(t, len(seconds), 6)
	}
}

func TestBackoff_StepKeepsItsDelayThroughATakeover(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=x workflow=1 program=old")
	p.answerAll(300, "fail")
	p.run("takeover\nretry a:x")
	p.run("fail " + string(p.runningIDs()[0]))
	require.Greater(t, p.job("a:x").NextAttempt.Sub(p.now), 30*time.Second)
}

func TestDeadline_KeepsTheLastError(t *testing.T) {
	p := newPlayer(t)
	p.run("start\nsubmit a\nsuspend a children=x deadline=1m workflow=1\nfail a:x error=503\npass for=1m")
	require.Equal(t, "the job did not end within its deadline of 1m0s; last error: 503", p.job("a:x").Error)
}

// In the fixture, a is to be replayed for its step x, whose new input is accepted. Its step y has a result
// that could not be stored, and the workflow b has crashed.
func TestRefresh_OpensFixture(t *testing.T) {
	if *writeRefreshFixture != "" {
		p := failAfterDeploy(t, "children=x,y")
		p.run("pause step\nsuspend a.2 " + firstStep)
		p.loseResult("a:y")
		p.run("submit b name=g\nsuspend b workflow=1 more=1")
		p.report("b.2", offer.Failed, nil)
		p.run("pause f\nretry a")
		p.saveStore(*writeRefreshFixture)
	}
	p := openFixture(t, "refresh.json")
	p.build = newBuild
	require.Contains(t, p.run("start\npause g\nunpause f"), "launch a.3 job=a x:restart y:restart")
	p.run(`suspend a.3 children=x name=step input={"N":2}` + "\nunpause step\npass for=1m")
	require.Equal(t, []offer.TaskID{"a:x.3"}, p.runningIDs())
	require.Equal(t, `{"N":2}`, p.inputOf("a:x.3"))
	require.Contains(t, p.job("a:y").Why, "has already run")
	require.True(t, p.q.jobs["b"].parking().Crashed)
}

func TestRefresh_RetryReachesNestedWorkflows(t *testing.T) {
	for _, between := range []string{"workflow=1", ""} {
		p := runningWorkflow(t)
		p.run("suspend a children=b\nsuspend a:b children=c " + between)
		p.run("suspend a:b:c workflow=1 children=x input=1\nfail a:b:c:x")
		require.Contains(t, p.run("retry a"), "launch a:b:c.2 job=a:b:c x:restart")

		p.run("suspend a:b:c.2 children=x input=2\npass for=2s")
		require.Equal(t, "2", p.inputOf("a:b:c:x.2"))
	}
}

func TestRefresh_RetryLeavesANestedStepThatHasRun(t *testing.T) {
	p := runningWorkflow(t)
	p.run("suspend a children=b\nsuspend a:b workflow=1 children=x")
	p.report("a:b:x", offer.Failed, envelope.Report{Kind: envelope.TooLarge}.Encode())
	p.settle()
	require.NotContains(t, p.run("retry a\nsuspend a:b.2 children=x\npass for=1m"), "launch a:b:x")
}
