package marathoncore

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// live lets some seconds pass, in which every probe succeeds.
func (w *world) live(seconds int) {
	for range seconds {
		w.pass(time.Second)
		for len(w.probes) > 0 {
			w.answer(w.probes[0].Instance, true)
		}
	}
}

// trialWorld has web1 and web2 with the command "good". The trial of web3 and web4, with the command
// "new", has just begun.
func trialWorld(t *testing.T, fields string) *world {
	w := servingWorld(t, `,"backoffSeconds":200,"healthChecks":[{}]`+fields)
	w.live(5)
	w.force(`"cmd":"new"`)
	w.play("place; run web3 web4")
	w.live(5)
	return w
}

// requireOldStayFor lets the trial pass.
func (w *world) requireOldStayFor(seconds int) {
	w.t.Helper()
	w.live(seconds - 2)
	require.Equal(w.t, "web1 web2", w.staying("good"))
	w.live(3)
	require.Empty(w.t, w.staying("good"))
}

func TestTrial_KeepsOldInstances(t *testing.T) {
	t.Run("ForItsLength", func(t *testing.T) {
		trialWorld(t, "").requireOldStayFor(75)
	})
	t.Run("ThroughAForcedScaling", func(t *testing.T) {
		w := trialWorld(t, "")
		w.live(30)
		w.force(`"instances":3`)
		w.play("place; run web5")
		w.requireOldStayFor(45)
	})
	t.Run("AgainAfterAFailover", func(t *testing.T) {
		w := trialWorld(t, "")
		w.live(60)
		w.play("next-leader; run web3 web4")
		w.live(1) // the new instances are known to be available before the old ones
		w.play("run web1 web2")
		w.requireOldStayFor(75)
	})
	t.Run("AgainAfterATimeWithoutAMaster", func(t *testing.T) {
		w := trialWorld(t, `,"upgradeStrategy":{"rollbackAfterSeconds":10}`)
		w.play("apart")
		w.live(100)
		w.play("together")
		w.requireOldStayFor(75)
	})
	t.Run("OnADrainingSlave", func(t *testing.T) {
		w := trialWorld(t, "")
		w.play("drain s1")
		w.requireOldStayFor(75)
	})
	t.Run("WhenTheFirstNewInstancesEnd", func(t *testing.T) {
		w := trialWorld(t, "")
		w.live(70)
		w.play("end web3 web4")
		w.live(100)
		require.Equal(t, "web1 web2", w.staying("good"))
	})
}

func TestTrial_SecondsLeft(t *testing.T) {
	w := trialWorld(t, "")
	left := func() int { return w.c.Deployments()[0].CurrentActions[0].TrialSecondsLeft }
	require.Equal(t, 75, left())
	w.live(30)
	w.play("end web3")
	require.Equal(t, 45, left())

	w.play("apart; together")
	require.Equal(t, 75, left(), "it begins again with a new master")
	w.play("end web4")
	require.Zero(t, left(), "no new instance is available")
}

func TestTrial_EndsWithTheLastOldInstance(t *testing.T) {
	w := trialWorld(t, "")
	w.play("end web1 web2")
	require.Empty(t, w.c.Deployments())
	require.True(t, w.c.latest("/web").available)
}

func TestTrial_AFixKillsTheUnprovenReleaseFirst(t *testing.T) {
	w := trialWorld(t, `,"killSelection":"OLDEST_FIRST"`)
	w.force(`"cmd":"fix"`)
	require.Equal(t, "web1 web2", w.staying("good"))
	require.Empty(t, w.staying("new"))
}

func TestTrial_IsNotStuck(t *testing.T) {
	for name, script := range map[string]string{"Calm": "pass 1s", "AnOldInstanceExits": "end web1"} {
		t.Run(name, func(t *testing.T) {
			w := trialWorld(t, "")
			w.play(script)
			for range 90 {
				w.live(1)
				require.Empty(t, w.problemCodes())
			}
		})
	}
}

func TestTrial_AFailedOneIsNamed(t *testing.T) {
	w := trialWorld(t, `,"upgradeStrategy":{"rollbackAfterSeconds":30}`)
	w.live(40)
	w.play("end web3 web4")
	w.live(25)
	require.Equal(t, []string{"deployment-stuck"}, w.problemCodes())
	require.Contains(t, w.c.problems[0].Message, "none has stayed available for its trial of 75 s")

	w.live(45)
	require.Equal(t, "good", w.c.latest("/web").def.Cmd, "it is rolled back to the proven version")
	require.Len(t, strings.Fields(w.staying("good")), 2)
}

// An outage of a shared database takes all instances out, and a new one may be the first to return.
func TestTrial_GoesOnAfterABlip(t *testing.T) {
	w := servingWorld(t, `,"healthChecks":[{}]`)
	w.live(5)
	w.force(`"cmd":"new"`)
	w.play("place; run web3 web4; pass 60s; ill web1 web2 web4; well web3")
	require.Equal(t, "web1", w.staying("good"), "one new instance has replaced one that serves nobody")

	w.live(70)
	require.Equal(t, "web1", w.staying("good"))
	w.live(6)
	require.Empty(t, w.staying("good"))
}

func TestTrial_KeepsAnUnhealthyOldInstanceOnlyIfThereIsRoom(t *testing.T) {
	for overCapacity, want := range map[string]string{"1": "web1 web2", "0": "web1"} {
		w := servingWorld(t, `,"healthChecks":[{}],"upgradeStrategy":{"maximumOverCapacity":`+overCapacity+`}`)
		w.live(5)
		w.force(`"cmd":"fix"`)
		w.play("place; run " + w.staying("fix") + "; pass 60s; ill web2")
		for _, name := range strings.Fields("web1 " + w.staying("fix")) {
			w.play("well " + name)
		}
		require.Equal(t, want, w.staying("good"), "maximumOverCapacity %s", overCapacity)
	}
}

func TestTrial_KeepsAnUnreachableOldInstance(t *testing.T) {
	w := trialWorld(t, `,"unreachableStrategy":{"inactiveAfterSeconds":5,"expungeAfterSeconds":600}`)
	w.play("lose web1")
	w.requireOldStayFor(75)
}

// With the defaults, the probe at 60 s times out only after the trial's length.
func TestTrial_AwaitsAnUnansweredProbe(t *testing.T) {
	for answer, want := range map[string]string{"ill": "web1 web2", "well": ""} {
		t.Run(answer, func(t *testing.T) {
			w := trialWorld(t, "")
			w.live(50)
			w.play("pass 12s; well web1 web2; pass 17s")
			require.Equal(t, "web1 web2", w.staying("good"))

			w.play(answer + " web3 web4; pass 1s")
			require.Equal(t, want, w.staying("good"))
		})
	}
}

// Marathon hears of a slave's probe that hangs only when it has timed out.
func TestTrial_OutlastsASlavesProbe(t *testing.T) {
	for check, seconds := range map[string]int{
		`"protocol":"MESOS_HTTP"`:                                        82,
		`"protocol":"COMMAND","command":{"value":"ok"}`:                  82,
		`"protocol":"MESOS_HTTP","timeoutSeconds":10`:                    75,
		`"protocol":"MESOS_HTTP","timeoutSeconds":200`:                   262,
		`"protocol":"MESOS_HTTP","intervalSeconds":300`:                  75,
		`"protocol":"MESOS_TCP","intervalSeconds":10`:                    42,
		`"protocol":"MESOS_TCP","intervalSeconds":1`:                     25,
		`"protocol":"MESOS_TCP","intervalSeconds":1,"timeoutSeconds":2`:  7,
		`"protocol":"MESOS_TCP","intervalSeconds":10,"timeoutSeconds":5`: 27,
	} {
		t.Run(check, func(t *testing.T) {
			w := servingWorld(t, `,"healthChecks":[{`+check+`}]`)
			reportHealthy := func(names ...string) {
				for _, name := range names {
					id := offer.TaskID(w.id(name))
					w.tell(core.Outcome{Kind: core.Changed, Task: id, Status: offer.Status{TaskID: id, State: offer.Running, Healthy: new(true)}})
				}
			}
			reportHealthy("web1", "web2")
			w.force(`"cmd":"new"`)
			w.play("place")
			reportHealthy("web3", "web4")
			w.requireOldStayFor(seconds)
		})
	}
}
