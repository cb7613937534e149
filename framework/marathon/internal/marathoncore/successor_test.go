package marathoncore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// play runs steps such as "place; run web1 web2; pass 5s", with the commands of scenario files.
func (w *world) play(script string) {
	for step := range strings.SplitSeq(script, "; ") {
		cmd, rest, _ := strings.Cut(step, " ")
		w.run(w.t, &datadriven.TestData{Cmd: cmd, Input: rest, CmdArgs: []datadriven.CmdArg{{Key: rest}}})
	}
}

// force changes fields of /web, whatever deployment is in the way.
func (w *world) force(fields string) {
	w.t.Helper()
	require.Contains(w.t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Body: []byte("{" + fields + "}")}), "answer: done")
}

// staying names the instances of /web that have a command and were not asked to end.
func (w *world) staying(cmd string) string {
	var names []string
	for _, i := range w.c.appOf("/web").instances.Values() {
		if i.def().Cmd == cmd && !i.terminating {
			names = append(names, w.name(i.id))
		}
	}
	return strings.Join(names, " ")
}

// servingWorld has /web with the command "good": web1 on slave s1, and web2 on s2.
func servingWorld(t *testing.T, fields string) *world {
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}})
	w.begin()
	w.force(`"cmd":"good","instances":2` + fields)
	w.play("place; run web1 web2; pass 1m")
	return w
}

func TestSuccessor_WhoEarnsOne(t *testing.T) {
	const (
		fail    = "place; end web3 web4; "
		patient = `,"unreachableStrategy":{"inactiveAfterSeconds":5,"expungeAfterSeconds":600}`
	)
	for name, tc := range map[string]struct{ fields, script, want string }{
		"Crash":                {"", fail + "end web1 web2", "web5 web6"},
		"CrashBeforeFailure":   {"", "place; end web1; end web3", "web2 web5"},
		"LostSlave":            {"", fail + "lose web1; pass 1ms", "web2 web5"},
		"Inactive":             {patient, fail + "lose web1; pass 6s", "web1 web2 web5"},
		"InactiveReturns":      {patient, fail + "lose web1; pass 6s; run web1; kill web2", "web1"},
		"Drain":                {"", fail + "drain s1", "web1 web2 web5"},
		"DrainEarnsOnlyOne":    {"", fail + "drain s1; place; end web5; kill-done web1", "web2"},
		"CrashAfterUndrain":    {"", fail + "drain s1; undrain s1; end web1", "web2 web6"},
		"SuccessorServed":      {"", fail + "end web1; place; run web5; end web5", "web2 web6"},
		"SuccessorNeverServed": {"", fail + "end web1; place; end web5", "web2"},
		"NothingHasFailed":     {"", "place; end web1", "web2"},
		"NewInstanceWasLost":   {"", "place; gone web3; end web1", "web2"},
		"NewVersionHasServed":  {"", "place; run web3; kill-done web2; end web3 web4 web1", ""},
		"OwnersKill":           {"", fail + "kill web1; kill-done web1", "web2"},
		"KillAfterUndrain":     {"", "drain s1; undrain s1; " + fail + "kill web1; kill-done web1", "web2"},
		"OnlyUpToTheMinimum":   {`,"upgradeStrategy":{"minimumHealthCapacity":0.5}`, fail + "end web2 web1", "web5"},
		"NoMinimum":            {`,"upgradeStrategy":{"minimumHealthCapacity":0}`, fail + "end web2 web1", ""},
		"Lease":                {`,"leaseSeconds":60`, fail + "end web1", "web2"},
		"NewLeaderForgets":     {"", "place; end web1; next-leader; run web2; end web3", "web2"},
		"CrashDuringFailover":  {"", "place; next-leader; run web2; end web1 web3", "web2 web5"},
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, `,"backoffSeconds":100`+tc.fields)
			w.force(`"cmd":"bad"`)
			w.play(tc.script)
			require.Equal(t, tc.want, w.staying("good"))
		})
	}
}

// failAll places the instances of /web that have a command, and lets them fail.
func (w *world) failAll(cmd string) { w.play("place; end " + w.staying(cmd)) }

func TestSuccessor_AcrossForcedRequests(t *testing.T) {
	for name, tc := range map[string]struct {
		changes []string
		want    int
	}{
		"AnotherBadRelease": {[]string{`"mem":64`}, 2},
		"Scaling":           {[]string{`"instances":3`}, 2},
		"Stopped":           {[]string{`"instances":0`, `"instances":2`, `"mem":64`}, 0},
		"NewLease":          {[]string{`"leaseSeconds":60`}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, "")
			w.force(`"cmd":"bad"`)
			w.play("end web1 web2")
			for _, change := range tc.changes {
				w.force(change)
			}
			w.failAll("bad")
			require.Len(t, strings.Fields(w.staying("good")), tc.want)
		})
	}
}

func TestSuccessor_DisplacesAnEarlierBadRelease(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"bad"`)
	w.play("place; end web1 web2")
	w.force(`"cmd":"worse"`)
	w.failAll("worse")
	require.Equal(t, "web7 web8", w.staying("good"))
	require.Empty(t, w.staying("bad"))
}

// Until then the new version may be starting, or migrating its data.
func TestSuccessor_WaitsForTheGracePeriod(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"bad","healthChecks":[{"path":"/","gracePeriodSeconds":100}]`)
	w.play("place; run web3; pass 5s; ill web3; end web1 web2; pass 62s")
	require.Empty(t, w.staying("good"))
	require.Equal(t, []string{"service-unavailable", "deployment-stuck"}, w.problemCodes())
	require.Contains(t, w.c.problems[1].Message, "its HTTP health check failed", "and not how the old instances ended")

	w.play("pass 40s; ill web3")
	require.Equal(t, "web5 web6", w.staying("good"))
}

func TestSuccessor_NoneInARollback(t *testing.T) {
	w := servingWorld(t, "")
	first := w.c.latest("/web").at
	w.force(`"cmd":"harmful"`)
	w.play("place; run web3 web4; kill-done web1 web2")

	w.force(fmt.Sprintf(`"version":%q`, first))
	w.failAll("good")
	w.play("end web3")
	require.Equal(t, "web4", w.staying("harmful"))
}

func TestSuccessor_NoneOfAnUnprovenVersion(t *testing.T) {
	w := privateWorld(t)
	w.force(`"cmd":"shaky","instances":0`)
	w.force(`"instances":2`)
	w.play("place; run web1; end web2")
	w.force(`"cmd":"bad"`)
	w.failAll("bad")
	w.play("end web1")
	require.Empty(t, w.staying("shaky"))
}

func TestSuccessor_NoneAfterALostSupervisor(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"new"`)
	w.play("place; end web1")
	lost := offer.Status{State: offer.Failed, Reason: offer.ReasonExecutorTerminated, Source: offer.SourceSlave}
	w.tell(core.Outcome{Kind: core.Ended, Task: offer.TaskID(w.id("web3")), Status: lost})
	require.Equal(t, "web2", w.staying("good"))
}

// The new version's check never kills, and the old version's does.
func TestSuccessor_AfterFailedHealthChecks(t *testing.T) {
	const check = `,"healthChecks":[{"gracePeriodSeconds":0,"intervalSeconds":5,"maxConsecutiveFailures":%d}]`
	w := servingWorld(t, fmt.Sprintf(check, 1))
	w.play("well web1 web2")
	w.force(`"cmd":"bad"` + fmt.Sprintf(check, 0))
	w.play("place; run web3 web4; pass 5s; ill web3; well web2; ill web1; pass 5s; well web2; ill web1; kill-done web1")
	require.Equal(t, "web2 web5", w.staying("good"))
}

func TestSuccessor_DrainedInstancesGoFirst(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"bad"`)
	w.play("place; end web3 web4; drain s1; drain s2; place")
	require.Equal(t, "web1 web2 web5 web6", w.staying("good"))
	w.play("run web5")
	require.Equal(t, "web1 web5 web6", w.staying("good"))
	w.play("run web6")
	require.Equal(t, "web5 web6", w.staying("good"))
}

func TestSuccessor_NewInstanceGivesWay(t *testing.T) {
	t.Run("OverCapacity", func(t *testing.T) {
		w := servingWorld(t, `,"upgradeStrategy":{"maximumOverCapacity":0}`)
		w.force(`"cmd":"bad"`)
		w.play("place; end web3; pass 2s; place; drain s1")
		require.Empty(t, w.staying("bad"))
		require.Equal(t, "web1 web2", w.staying("good"))
		w.play("kill-done web4")
		require.Equal(t, "web1 web2 web5", w.staying("good"))
	})
	t.Run("NoPlace", func(t *testing.T) {
		w := servingWorld(t, "")
		w.force(`"cmd":"bad"`)
		w.play("place; end web3; pass 2s; place; end web1; pass 1m")
		require.Equal(t, "web4", w.staying("bad"), "only one, since the cause may be another")
		require.Equal(t, "web2 web6", w.staying("good"))
	})
}

// The instance that is still starting may be a slow fix.
func TestSuccessor_OneStartingInstanceGivesWayForEachFailure(t *testing.T) {
	for name, script := range map[string]string{"AnotherFailure": "end web7; pass 5s", "ItHangs": "pass 5m"} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, "")
			w.force(`"cmd":"fix"`)
			w.play("place; end web3; pass 2s; place; end web1; pass 5s; kill-done web5; end web2; pass 5s")
			require.Equal(t, "web4 web7", w.staying("fix"))

			w.play(script)
			require.NotContains(t, w.staying("fix"), "web4")
		})
	}
}

// An old version that keeps crashing still serves between its crashes.
func TestSuccessor_HasNoBackoff(t *testing.T) {
	w := servingWorld(t, `,"backoffSeconds":100`)
	w.force(`"cmd":"bad"`)
	w.failAll("bad")
	for range 5 {
		w.play("end " + w.staying("good"))
		require.Len(t, w.waits, 2)
		w.play("place; run " + w.staying("good") + "; pass 10s")
	}
}

// The new version may have failed only because the old one held a lock.
func TestSuccessor_TheNewVersionStartsFirstAfterALongRun(t *testing.T) {
	stuck := func(instances, oldRuns string) *world {
		w := privateWorld(t)
		w.force(`"cmd":"old","backoffSeconds":1000,"maxLaunchDelaySeconds":1000,"instances":` + instances)
		w.play("place; run " + w.staying("old"))
		w.force(`"cmd":"new"`)
		w.failAll("new")
		w.play("pass " + oldRuns + "; end web1")
		return w
	}
	t.Run("ItWorks", func(t *testing.T) {
		w := stuck("1", "2m")
		require.Empty(t, w.staying("old"))
		w.play("place; run " + w.staying("new"))
		require.Empty(t, w.c.deployments)
	})
	t.Run("ItFailsAgain", func(t *testing.T) {
		w := stuck("1", "2m")
		w.failAll("new")
		require.Equal(t, "web4", w.staying("old"))
	})
	t.Run("ItHangs", func(t *testing.T) {
		w := stuck("1", "2m")
		w.play("place; pass 29s")
		require.Empty(t, w.staying("old"))
		w.play("pass 1s")
		require.Equal(t, "web4", w.staying("old"))
	})
	t.Run("ItIsSlowAndHasTheOnlyPlace", func(t *testing.T) {
		w := stuck("1", "2m")
		w.play("place; pass 2m")
		require.Equal(t, "web3", w.staying("new"))
	})
	t.Run("ShortRun", func(t *testing.T) {
		require.Equal(t, "web3", stuck("1", "119s").staying("old"))
	})
	t.Run("NotTheLastInstance", func(t *testing.T) {
		require.Equal(t, "web2 web5", stuck("2", "2m").staying("old"))
	})
}

// A successor without a place neither blocks the upgrade nor is forgotten.
func TestSuccessor_TakesTurnsWithAnOverlap(t *testing.T) {
	w := servingWorld(t, `,"constraints":[["hostname","UNIQUE"]]`)
	w.force(`"cmd":"bad"`)
	survivor := w.c.instances[w.id("web2")]
	w.play("pass 10s; place; end web3 web4")
	require.NotEmpty(t, survivor.discounted)

	w.play("end web1")
	require.Equal(t, "web2 web5", w.staying("good"))
	require.Empty(t, survivor.discounted)

	w.pass(time.Minute)
	require.Equal(t, "web2", w.staying("good"))
	require.NotEmpty(t, survivor.discounted)

	w.failAll("bad")
	require.Len(t, strings.Fields(w.staying("good")), 2)
	require.Empty(t, survivor.discounted)
}

func (w *world) forcePod(cmd string, instances int) {
	const pod = `{"id":"/web","scaling":{"kind":"fixed","instances":%d},"containers":[{"name":"c","exec":{"command":{"shell":%q}}}]}`
	require.Contains(w.t, w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/web", Force: true, Body: fmt.Appendf(nil, pod, instances, cmd)}), "answer: done")
}

func TestSuccessor_OfAPod(t *testing.T) {
	w := privateWorld(t)
	w.forcePod("good", 1)
	good := w.c.latest("/web")
	w.play("place; run web1/c")
	w.forcePod("bad", 2)
	w.play("place; end web2/c web1/c")

	require.Len(t, w.waits, 1)
	require.Same(t, good, w.c.instances[w.id("web4")].version)
	require.Equal(t, 2, w.waits[0].Task.Budget.MinRunning, "of the wanted version")
}

func TestSuccessor_ScalingUpEarnsThem(t *testing.T) {
	for name, tc := range map[string]struct {
		before, change string
		fails          bool
		want           int
	}{
		"OneForEachAdded":       {"pass 1s", `"instances":5`, true, 5},
		"NotBeforeAFailure":     {"pass 1s", `"instances":5`, false, 2},
		"NotWithAConfiguration": {"pass 1s", `"instances":5,"mem":64`, true, 2},
		"NotIfNoOldOneServes":   {"kill web1; kill web2; kill-done web1 web2", `"instances":5`, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, "")
			w.force(`"cmd":"bad"`)
			w.play(tc.before)
			w.force(tc.change)
			if tc.fails {
				w.failAll("bad")
			}
			require.Len(t, strings.Fields(w.staying("good")), tc.want)
		})
	}
}
