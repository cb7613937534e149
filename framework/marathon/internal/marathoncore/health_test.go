package marathoncore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/recovery"
	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// placedApp returns a world with the app /web, whose instances have places.
func placedApp(t *testing.T, settings string) *world {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*"}})
	w.begin()
	w.step(Asked{Ask: 1, Request: marathontypes.Request{Do: marathontypes.Create, Body: []byte(`{"id":"web","cmd":"serve",` + settings + `}`)}})
	w.place(len(w.waits))
	return w
}

// failedOnce returns an instance that has just failed its first probe.
func failedOnce(t *testing.T, intervalSeconds string) (*world, *instance) {
	w := placedApp(t, `"healthChecks":[{"gracePeriodSeconds":0,"timeoutSeconds":1,"intervalSeconds":`+intervalSeconds+`}]`)
	i := w.c.instances[w.id("web1")]
	w.status(i.id, offer.Running)
	w.pass(firstProbe)
	w.answer(i.id, false)
	return w, i
}

func TestRecheck_ALateAnswerDoesNotOverruleARegularProbe(t *testing.T) {
	w, i := failedOnce(t, "60")
	w.pass(time.Minute)
	w.answer(i.id, true)

	w.step(Probed{Instance: i.id, Recheck: true, Status: 500})
	require.True(t, i.available())
	w.pass(time.Minute)
	require.Len(t, w.rechecks, 1, "they end when a regular probe passes")
}

func TestRecheck_ResetsTheCount(t *testing.T) {
	w, i := failedOnce(t, "10")
	w.pass(recheckInterval)
	w.step(Probed{Instance: i.id, Recheck: true, OK: true})
	require.True(t, i.available())

	for range 3 {
		require.False(t, i.killed)
		w.pass(10 * time.Second)
		w.answer(i.id, false)
	}
	require.True(t, i.killed)
}

func TestTrial_WithholdsNoRecheck(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"new","healthChecks":[{"path":"/"}]`)
	w.play("place; run web3; pass 5s; ill web3; pass 5s")
	require.Len(t, w.rechecks, 1)
}

func TestTrial_ACrashLoopDoesNotDelayTheRollback(t *testing.T) {
	w := servingWorld(t, `,"upgradeStrategy":{"rollbackAfterSeconds":30}`)
	w.force(`"cmd":"bad","healthChecks":[{"path":"/"}]`)
	for range 2 {
		w.failAll("bad")
		w.play("pass 5s")
	}
	w.play("place; run " + w.staying("bad") + "; pass 20s")
	require.Equal(t, "good", w.c.latest("/web").def.Cmd)
}

func TestRecheck_NoneWithAShortInterval(t *testing.T) {
	w, _ := failedOnce(t, "5")
	w.pass(time.Minute)
	require.Empty(t, w.rechecks)
}

func TestBackoff_AnEndDoesNotProlongTheDelay(t *testing.T) {
	w := placedApp(t, `"instances":2,"backoffSeconds":10`)
	w.status(w.id("web1"), offer.Failed)
	w.pass(9 * time.Second)
	w.status(w.id("web2"), offer.Failed)
	w.pass(time.Second)
	require.Len(t, w.waits, 2)
}

func TestBackoff_RunIsMeasuredOnTheSlavesClock(t *testing.T) {
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		for _, ran := range []time.Duration{recovery.LongRun - time.Second, recovery.LongRun} {
			w := placedApp(t, `"instances":1`)
			i := w.c.instances[w.id("web1")]
			w.tell(core.Outcome{Kind: core.Changed, Task: i.at.Task, Status: offer.Status{State: offer.Running, Time: w.now.Add(skew)}})
			w.pass(ran)
			w.tell(core.Outcome{Kind: core.Ended, Task: i.at.Task, Status: offer.Status{State: offer.Failed, Time: w.now.Add(skew)}})
			require.Equal(t, ran < recovery.LongRun, i.app.delay > 0, "skew %v, ran %v", skew, ran)
		}
	}
}
