package queue

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/sparse"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

func warmFunction(id, name string) core.Task {
	t := function(id, name, "")
	t.Task.Function, t.Task.Data = "", warmcall.Join(name, []byte("1"))
	t.Task.Executor = &offer.Executor{ID: "worker", Function: warmcall.Worker}
	return t
}

func (p *player) submitWorkflow(call core.Task) {
	p.request(Action{Workflow: true}, []Spec{{Task: &call}}, func(_ Answer, err error) { require.NoError(p.t, err) })
	p.settle()
}

// runningWorkflow returns a player in which the first attempt of the warm workflow a runs.
func runningWorkflow(t *testing.T) *player {
	p := newPlayer(t)
	p.run("start")
	p.submitWorkflow(warmFunction("a", "flow"))
	return p
}

func localSuccess(key, result string) envelope.LocalStep {
	return envelope.LocalStep{Key: key, Program: "old", State: int(offer.Finished), Task: sparse.Encode(new(warmFunction(key, "step"))), Data: []byte(result)}
}

func localFailure(key string, r envelope.Report) envelope.LocalStep {
	s := localSuccess(key, string(r.Encode()))
	s.State = int(offer.Failed)
	return s
}

// reportLocal returns the answers that come at once.
func (p *player) reportLocal(attempt offer.TaskID, s envelope.LocalStep) []envelope.Page {
	for _, data := range s.Encode() {
		p.report(attempt, offer.Running, data)
	}
	return p.takePages()
}

func (p *player) takePages() (pages []envelope.Page) {
	p.settle()
	p.check()
	for _, m := range p.messages {
		var page envelope.Page
		require.NoError(p.t, json.Unmarshal(m.Data, &page))
		pages = append(pages, page)
	}
	p.messages = nil
	return pages
}

func TestMark_SavesAnAttemptAndKeepsTheIDIdempotent(t *testing.T) {
	p := runningWorkflow(t)
	require.True(t, p.given("a").Workflow)
	p.request(Action{}, []Spec{{Task: new(warmFunction("a", "flow"))}}, func(_ Answer, err error) { require.NoError(t, err) })
	p.run("takeover")
	p.report("a", offer.Failed, nil)
	p.settle()
	require.Equal(t, job.ReasonParked, p.job("a").Reason)
}

func TestMark_UnknownFunctionStillFails(t *testing.T) {
	p := runningWorkflow(t)
	p.answerAll(60, "refuse")
	require.Equal(t, job.Failed, p.job("a").State)
}

func TestLocal_SuccessIsAnsweredAfterItsCommit(t *testing.T) {
	p := runningWorkflow(t)
	require.Equal(t, "worker", p.given("a").Permit.Worker)

	p.run("store slow")
	require.Empty(t, p.reportLocal("a", localSuccess("x", "7")))
	require.NotEmpty(t, p.observed, "nor is its status acknowledged")
	p.slowStore = false
	pages := p.takePages()
	require.Len(t, pages, 1)
	require.Equal(t, []envelope.Outcome{{Key: "x", Digest: envelope.Digest("step", []byte("1")), Data: []byte("7")}}, pages[0].Outcomes)
	require.Equal(t, envelope.InlineResult(2), pages[0].Permit.InlineResult)
	require.Equal(t, map[int]int{0: 1}, p.q.versions["flow"])

	parent := bytes.Clone(p.store[jobPrefix+"a"])
	p.written = 0
	require.Len(t, p.reportLocal("a", localSuccess("y", "8")), 1)
	require.Equal(t, parent, p.store[jobPrefix+"a"])
	require.Equal(t, len(p.store[jobPrefix+"a:y"]), p.written, "only the step is written")

	p.run("takeover")
	require.Equal(t, "7", string(p.reportLocal("a", localSuccess("x", "other"))[0].Outcomes[0].Data), "the record wins")
	require.Contains(t, p.run("suspend a more=1 program=old"), "x:7 y:8")
	require.Equal(t, "old", p.given("a.2").Program)
}

func TestLocal_HasItsOwnTimeAndItsWorkflowsTask(t *testing.T) {
	for _, step := range []envelope.LocalStep{localSuccess("x", "7"), localFailure("x", envelope.Report{Kind: envelope.Error})} {
		p := runningWorkflow(t)
		p.run("suspend a more=1\npass for=1s")
		step.Took = 300 * time.Millisecond
		p.reportLocal("a.2", step)
		require.InDelta(t, 0.3, p.q.stats.byName["step"].Run.Seconds, 1e-9)

		shown := p.run("takeover\npass for=2s\ninspect a:x")
		require.Contains(t, shown, "  a.2 on host at 700ms")
		require.Equal(t, step.State != int(offer.Finished), strings.Contains(shown, "  a:x.2 on host"), "a retry has its own task")
	}
}

func TestLocal_LargeResultComesInTwoStatuses(t *testing.T) {
	p := runningWorkflow(t)
	step := localSuccess("x", strings.Repeat("7", envelope.MaxReport))
	pieces := step.Encode()
	p.report("a", offer.Running, pieces[0])
	p.run("takeover")
	p.report("a", offer.Running, pieces[1])
	require.Empty(t, p.takePages(), "the new leader lacks the first half")

	require.Equal(t, step.Data, p.reportLocal("a", step)[0].Outcomes[0].Data)
}

func TestLocal_FailureIsTheFirstAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		report envelope.Report
		state  job.State
	}{
		"error":     {envelope.Report{Kind: envelope.Error, Text: "busy"}, job.BackingOff},
		"permanent": {envelope.Report{Kind: envelope.Error, Permanent: true}, job.Failed},
		"postponed": {envelope.Report{Kind: envelope.Postponed, After: 2 * time.Second}, job.BackingOff},
		"sleep":     {envelope.Report{Kind: envelope.Suspended, Wait: &envelope.Wait{ID: "w", For: 2 * time.Second}}, job.Suspended},
	} {
		t.Run(name, func(t *testing.T) {
			p := runningWorkflow(t)
			c.report.Progress = &envelope.Progress{Checkpoint: []byte("5")}
			p.reportLocal("a", localFailure("x", c.report))
			p.run("suspend a\ntakeover")
			require.Equal(t, c.state, p.job("a:x").State)
			require.Nil(t, p.q.jobs["a"].run.progress)

			p.run("pass for=3s")
			if c.state == job.Failed {
				require.Nil(t, p.given("a.2").Permit, "a fallback must not run before the failure is stored as handled")
			} else {
				require.Equal(t, "5", string(p.given("a:x.2").Checkpoint))
			}
		})
	}
}

func TestLocal_FailureSurvivesATakeoverBeforeItsVerdict(t *testing.T) {
	p := runningWorkflow(t)
	p.run("store slow")
	p.reportLocal("a", localFailure("x", envelope.Report{Kind: envelope.Error, Permanent: true}))
	p.apply(p.inFlight)
	p.slowStore = false
	require.NotContains(t, p.run("takeover\npass for=1m"), "launch")
	require.Equal(t, job.Failed, p.job("a:x").State)
}

func TestLocal_CancelledWorkflowKeepsItsStep(t *testing.T) {
	for want, step := range map[job.State]envelope.LocalStep{
		job.Succeeded: localSuccess("x", "7"),
		job.Cancelled: localFailure("x", envelope.Report{Kind: envelope.Error}),
	} {
		p := runningWorkflow(t)
		p.silent = true
		p.run("cancel a")
		p.report("a", offer.Killing, step.Encode()[0])
		p.report("a", offer.Killed, nil)
		p.takePages()
		require.Equal(t, job.Cancelled, p.job("a").State)
		require.Equal(t, want, p.job("a:x").State)
	}
}

func TestLocal_FullStoreDoesNotTakeTheStepBack(t *testing.T) {
	p := runningWorkflow(t)
	p.run("store full")
	require.Empty(t, p.reportLocal("a", localSuccess("x", "7")))
	p.run("store ok\npass for=1s")
	require.Equal(t, "7", string(p.takePages()[0].Outcomes[0].Data))
}

func TestLocal_InvalidStepIsRefusedAtOnce(t *testing.T) {
	p := runningWorkflow(t)
	step := localSuccess("x", "7")
	step.Task = []byte("{}")
	require.Equal(t, []envelope.Page{{Task: "a", Local: true, Outcomes: []envelope.Outcome{{Key: "x", Pending: true}}}}, p.reportLocal("a", step))
	require.Len(t, p.q.jobs, 1)
}

func TestLocal_OnlyTheCurrentAttemptCounts(t *testing.T) {
	p := runningWorkflow(t)
	p.run("suspend a more=1")
	p.deliver(offer.Status{TaskID: "a", SlaveID: "s", State: offer.Running, Data: localSuccess("x", "7").Encode()[0]})
	require.Empty(t, p.takePages())
	require.Len(t, p.q.jobs, 1)
}

func TestLocal_ReturnedAttemptBringsItsStep(t *testing.T) {
	p := runningWorkflow(t)
	p.cpus = 0
	p.report("a", offer.Unreachable, nil)
	p.run("pass for=6m")
	require.Equal(t, job.Waiting, p.job("a").State)
	require.Len(t, p.reportLocal("a", localSuccess("x", "7")), 1)
}

func TestLocal_TenantsCallHasNone(t *testing.T) {
	p := newPlayer(t)
	p.run("start")
	call := warmFunction("a", "step")
	call.Headers = map[string]string{TenantHeader: "shop"}
	p.submitWorkflow(call)
	require.Nil(t, p.given("a").Permit)
	require.Empty(t, p.reportLocal("a", localSuccess("x", "7")))
	require.Len(t, p.q.jobs, 1)
}

func TestPermit_AfterWhatAttempt(t *testing.T) {
	const failedStep = "suspend a children=x\nfail a:x permanent=1\n"
	const timedOut = "suspend a wait=w signal=s for=1s\npass for=2s\n"
	for script, want := range map[string]bool{
		"suspend a more=1":                        true,
		"suspend a children=x\nfinish a:x":        true,
		"suspend a children=x more=1":             false,
		"lose a\npass for=2s":                     false,
		"lose a\npass for=2s\nsuspend a.2 more=1": true,
		"park a program=old\npass for=6s":         false,
		"pause other\nsuspend a more=1":           false,

		failedStep: false,
		failedStep + "suspend a.2 children=y read=0\nfinish a:y":                true,
		failedStep + "suspend a.2 children=y read=0\nretry a all=1\nfinish a:y": false,

		timedOut: false,
		timedOut + "suspend a.2 children=y\nfinish a:y": true,
	} {
		p := runningWorkflow(t)
		p.run(strings.TrimSpace(script))
		attempt := p.q.jobs["a"].run.at[0].Task
		require.Equal(t, want, p.given(attempt).Permit != nil, script)
	}
}

func TestPermit_IsNotRenewed(t *testing.T) {
	for name, change := range map[string]func(*player){
		"paused name":    func(p *player) { p.run("pause other") },
		"short store":    func(p *player) { p.drawn = true },
		"short memory":   func(p *player) { p.q.ledger.memory = largestLocalStep },
		"too many tasks": func(p *player) { p.q.cfg.Core.MaxTasks = 1 },
		"bounded losses": func(p *player) { p.q.cfg.Core.Retry.Losses = 3 },
		"cancelled": func(p *player) {
			p.silent = true
			p.run("cancel a")
		},
	} {
		p := runningWorkflow(t)
		change(p)
		pages := p.reportLocal("a", localSuccess("x", "7"))
		require.Equal(t, "7", string(pages[0].Outcomes[0].Data), name)
		require.Nil(t, pages[0].Permit, name)
	}
}

func TestPermit_NeedsAPlainWarmWorkflow(t *testing.T) {
	for name, change := range map[string]func(*core.Task){
		"own process": func(call *core.Task) { *call = function("a", "flow", "1") },
		"heartbeat":   func(call *core.Task) { call.Heartbeat = time.Minute },
		"losses":      func(call *core.Task) { call.Retry = &core.Retry{Losses: core.Never} },
	} {
		p := newPlayer(t)
		p.run("start")
		call := warmFunction("a", "flow")
		change(&call)
		p.submitWorkflow(call)
		require.Nil(t, p.given("a").Permit, name)
	}
}

func TestPermit_PauseReachesAWorkflowThatWaitsForASlave(t *testing.T) {
	p := newPlayer(t)
	p.run("start cpus=1\nsubmit first")
	p.submitWorkflow(warmFunction("a", "flow"))
	p.run("pause step\nfinish first")
	require.Nil(t, p.given("a").Permit)
}
