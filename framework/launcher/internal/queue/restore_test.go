package queue

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

// restoreWhileRunning goes back to a snapshot, and has the slave report the attempts that it still runs.
func (p *player) restoreWhileRunning(saved map[string][]byte) {
	p.store = saved
	p.epoch += 1 << 32
	p.run("takeover\npass for=20s")

	var statuses []offer.Status
	for _, id := range p.runningIDs() {
		statuses = append(statuses, offer.Status{TaskID: id, SlaveID: "s", State: offer.Running})
	}
	p.step(Reported{statuses})
	p.run("pass for=1s")
}

// restoreDuringPayment loses the signal for which the step a:pay is running with the input 1.
func restoreDuringPayment(t *testing.T) *player {
	p := runningWorkflow(t)
	p.act("a", "suspend wait=w signal=op for=1m")
	saved := maps.Clone(p.store)
	p.run("send a signal=op id=A")
	p.act("a", "suspend children=pay input=1")
	p.restoreWhileRunning(saved)
	return p
}

func TestRestore_LostStepAfterASignalRunsAnew(t *testing.T) {
	for _, next := range []string{"send a signal=op id=B", "pass for=1m"} {
		p := restoreDuringPayment(t)
		p.run(next)
		require.Contains(t, p.act("a", "suspend children=pay input=2"), "kill a:pay\n", next)
		require.Equal(t, "2", p.inputOf("a:pay.2"))
	}
}

func TestRestore_LostAtMostOnceStepWaitsForARetry(t *testing.T) {
	p := restoreDuringPayment(t)
	p.q.cfg.Core.Retry.Losses = core.Never
	p.run("send a signal=op id=A")
	require.Contains(t, p.act("a", "suspend children=pay input=1"), "kill a:pay\n")
	p.run("takeover\npass for=1m")
	require.Equal(t, []offer.TaskID{"a.3"}, p.runningIDs(), "the workflow gets the error")
	require.Equal(t, job.Failed, p.job("a:pay").State)
	require.Contains(t, p.job("a:pay").Error, "restore")

	p.act("a", "fail")
	p.run("retry a")
	p.act("a", "suspend children=pay input=1")
	require.Equal(t, []offer.TaskID{"a:pay.2"}, p.runningIDs())
}

func TestRestore_ResultOfALostStepIsIgnored(t *testing.T) {
	const finish, start = "finish a:pay result=A\n", "suspend a.2 children=pay input=2\n"
	for _, script := range []string{finish + start, start + finish, start + "takeover\n" + finish} {
		p := restoreDuringPayment(t)
		p.silent = true
		p.run("send a signal=op id=B\n" + script)
		require.Contains(t, p.run("finish a:pay.2 result=B"), "pay:B")
	}
}

func TestRestore_LocalStepEndsTheLostAttempt(t *testing.T) {
	p := restoreDuringPayment(t)
	p.run("send a signal=op id=B")
	p.reportLocal("a.2", localSuccess("pay", "2"))
	require.Equal(t, []offer.TaskID{"a.2"}, p.runningIDs())
}

func TestRestore_LostStepOfANestedWorkflowInARoundRunsAnew(t *testing.T) {
	p := runningWorkflow(t)
	p.act("a", "suspend next=1", "suspend wait=nap for=1s")
	saved := maps.Clone(p.store)
	p.run("pass for=1s")
	pay := func() {
		p.act("a", "suspend children=c")
		p.act("a:@1:c", "suspend workflow=1 children=pay")
	}
	pay()
	p.restoreWhileRunning(saved)
	pay()
	require.Equal(t, []offer.TaskID{"a:@1:c:pay.2"}, p.runningIDs())
}

func TestRestore_StoredStepIsAdopted(t *testing.T) {
	p := runningWorkflow(t)
	p.run("send a signal=op")
	p.act("a", "suspend wait=w signal=op", "suspend children=pay start=1s")
	saved := maps.Clone(p.store)
	p.run("pass for=1s")
	p.restoreWhileRunning(saved)
	require.Contains(t, p.run("finish a:pay result=A"), "pay:A")
}

// The nested workflow's attempt has seen the step x, which the store lacks.
func TestRestore_LostStepWithoutSignalsIsAdopted(t *testing.T) {
	p := runningWorkflow(t)
	p.act("a", "suspend wait=nap for=1s")
	saved := maps.Clone(p.store)
	p.run("pass for=1s\nsuspend a.2 children=c\nsuspend a:c workflow=1 children=x\nfinish a:c:x")
	p.restoreWhileRunning(saved)
	require.Contains(t, p.act("a", "suspend children=c"), `adopted attempt 2 of task "a:c"`)
	require.NoError(t, p.q.jobs["a:c"].markWorkflow()) // as Start does

	require.Equal(t, "launch a:c.3 job=a:c\n", p.run("suspend a:c.2 children=y"), "y would follow a gap")
	require.Equal(t, job.Running, p.job("a:c").State)
}
