package mastercore

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestProblems_ServiceWaiting(t *testing.T) {
	w := newWorld(t, Config{})
	after := func(lines ...string) []Problem {
		for _, line := range lines {
			w.line(line)
		}
		return w.core.View().Problems()
	}
	require.Empty(t, after("c1 register h1 cpus:4", "c11 subscribe f roles=batch,shop timeout=1h suppressed=batch,shop",
		"c11 demand job cpus:4 for=5h role=batch", "c11 use", "c11 demand d cpus:1 endless=1 service=/web role=shop", "idle 20s"))

	found := after("idle 20s")
	require.Len(t, found, 1)
	require.Equal(t, "service-waiting: /web waits behind tasks of role batch", found[0].Code+": "+found[0].Subject+" "+found[0].Message)
	require.Contains(t, found[0].Advice, "meros quota shop --guarantee")
	require.Empty(t, after("finish job1", "c11 use"))
}

// An object's spec has no fields for preemption, unless its kind defines them.
func TestProblems_ServiceWaitingBehindItsOwnRole(t *testing.T) {
	for label, want := range map[string]string{"other": `"preempt": true`, frameworknames.KindLabel: "Preempt in the launcher.Task"} {
		w := newWorld(t, Config{})
		w.play("c1 register h1 cpus:4", "c11 subscribe f roles=shop timeout=1h suppressed=shop label="+label,
			"c11 demand job cpus:4 for=5h role=shop", "c11 use", "c11 demand d cpus:1 endless=1 service=web role=shop", "idle 40s")

		found := w.core.View().Problems()
		require.Len(t, found, 1)
		require.Contains(t, found[0].Advice, want)
	}
}

// Advice that the operator has followed is not given again.
func TestProblems_ServiceWaitingAfterAdvice(t *testing.T) {
	w := newWorld(t, Config{})
	for _, line := range []string{"c1 register h1 cpus:4", "c11 subscribe f roles=batch,shop timeout=1h suppressed=batch,shop",
		"c11 demand old cpus:1 endless=1 service=/web role=shop", "c11 use", "c11 demand job cpus:3 role=batch", "c11 use",
		"operate quota role=shop guarantee=cpus:1", "operate preempt role=shop mode=guarantee",
		"c11 demand new cpus:1 endless=1 service=/web role=shop", "idle 40s"} {
		w.line(line)
	}
	found := w.core.View().Problems()
	require.Len(t, found, 1)
	require.Contains(t, found[0].Advice, "guarantee (cpus:1) covers")
	require.Contains(t, w.line("queue"), "meros quota batch --default-time")

	w.step(Called{Token: 1, Call: message.Operate{Verb: message.VerbSetTimeLimits, Role: "batch", Times: offer.TimeLimits{Default: time.Hour}}})
	w.line("idle 10s")
	require.Contains(t, w.line("queue"), "started before role batch had a time limit")
}

func TestKeptRoom_BeyondTheBoundGoesToOthers(t *testing.T) {
	const instances = 1025
	w := newWorld(t, Config{})
	w.play(fmt.Sprint("c1 register h1 cpus:", instances), "c11 subscribe f roles=batch,shop timeout=1h suppressed=batch,shop",
		fmt.Sprintf("c11 demand web cpus:1*%d endless=1 role=shop", instances), "c11 use")
	w.report(func(Task) bool { return true }, offer.Failed)

	require.Contains(t, w.line("c11 demand job cpus:1*2 role=batch"), "for job[1]")
}
