package marathoncore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
)

// waitingWeb has three instances of /web wait for their upgrade behind a broken /api.
func waitingWeb(t *testing.T) *world {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 3)
	w.play("place; run api1; place; run web1 web2 web3")
	w.releaseWithScale("broken", "v2", 3)
	w.play("place; end api2")
	return w
}

func (w *world) releaseWithScale(api, web string, instances int) string {
	const apps = `[{"id":"/api","cmd":%q},{"id":"/web","cmd":%q,"instances":%d,"dependencies":["/api"]}]`
	return w.request(marathontypes.Request{Do: marathontypes.PutAll, Force: true, Body: fmt.Appendf(nil, apps, api, web, instances)})
}

func (w *world) rollBackAPI() {
	body := fmt.Appendf(nil, `{"version":%q}`, w.c.AvailableVersions("/api")[0])
	require.Contains(w.t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: body}), "answer: done")
}

func TestHeldBack_ScalingReleasesNothing(t *testing.T) {
	states := map[string]func(*world){
		"Waiting":    func(*world) {},
		"LeftBehind": (*world).rollBackAPI,
		"NextLeader": func(w *world) { w.rollBackAPI(); w.play("next-leader; run api1 web1 web2 web3") },
	}
	scalings := map[string]func(*world){
		"Put": func(w *world) { w.force(`"instances":2`) },
		"Kill": func(w *world) {
			w.request(marathontypes.Request{Do: marathontypes.KillInstances, Force: true, Scale: true, Instances: []string{w.id("web3")}})
		},
		"WholeFile": func(w *world) { w.releaseWithScale(w.c.latest("/api").def.Cmd, "v2", 2) },
	}
	for state, enter := range states {
		for way, scale := range scalings {
			t.Run(state+"/"+way, func(t *testing.T) {
				w := waitingWeb(t)
				enter(w)
				scale(w)
				require.Len(t, strings.Fields(w.staying("v1")), 2)
				require.Empty(t, w.staying("v2"))
				require.Len(t, w.warnings, 1)
				require.Regexp(t, "^/instances: .*meros apps restart /web", w.warnings[0], "meros apply reads the field")

				w.force(`"instances":1`) // during the first scaling
				last := w.staying("v1")
				w.play("next-leader; run api1 " + last + "; kill-done " + strings.Replace("web1 web2 web3", last, "", 1) + "; pass 5s")
				require.Equal(t, last, w.staying("v1"))
				require.Empty(t, w.staying("v2"))
				require.Contains(t, w.problemCodes(), "service-outdated")

				app, _ := w.c.App("/web", false)
				require.Empty(t, app.Deployments)
				require.True(t, app.VersionAvailable, "clients would take the scaling for cancelled")
				require.Len(t, w.c.AvailableVersions("/web"), 1, "old instances prove nothing about the release")
			})
		}
	}
}

func TestHeldBack_ScalingUpIsRefused(t *testing.T) {
	w := waitingWeb(t)
	require.Contains(t, w.releaseWithScale("broken", "v2", 4), "is 4, must be at most 3")
	require.Equal(t, []string{"/api /web"}, w.deploying())

	w.rollBackAPI()
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"instances":4}`)}), "meros apps rollback /web")
	w.rollBack(true)
	w.force(`"instances":4`)
	require.Equal(t, "web1 web2 web3 web4", w.staying("v1"))
}

// The release has fewer instances than run, so a scaling down can exceed its number.
func TestHeldBack_ScalingDownIsNeverRefused(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 3)
	w.play("place; run api1; place; run web1 web2 web3")
	w.releaseWithScale("broken", "v2", 1)
	w.play("place; end api2")

	w.force(`"instances":2`)
	require.Len(t, strings.Fields(w.staying("v1")), 2)
	require.Empty(t, w.staying("v2"))
}

// The release has more instances than run, so a lower number can still start some.
func TestHeldBack_AWholeFileStartsNoInstanceEarly(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 3)
	w.play("place; run api1; place; run web1 web2 web3")
	w.releaseWithScale("broken", "v2", 10)
	w.play("place; end api2")

	answer := w.releaseWithScale("broken", "v2", 5)
	w.play("place")
	require.Empty(t, w.staying("v2"))
	require.Contains(t, answer, "Scale it alone")
}

// The release has more instances than run when its deployment is replaced.
func TestHeldBack_LeftBehindDoesNotGrow(t *testing.T) {
	replacements := map[string]func(*world){
		"Rollback": (*world).rollBackAPI,
		"Scaling": func(w *world) {
			w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: []byte(`{"instances":2}`)})
		},
		"Cancel":  func(w *world) { w.play("cancel force") },
		"SlowFix": func(w *world) { w.releaseWithScale("slow", "v2", 5) },
	}
	for name, replace := range replacements {
		t.Run(name, func(t *testing.T) {
			w := waitingWeb(t)
			w.force(`"instances":5`)
			replace(w)
			require.Empty(t, w.staying("v2"))
			w.play("next-leader; run api1 web1 web2 web3; pass 5s")
			require.Len(t, strings.Fields(w.staying("v1")), 3)
			require.Empty(t, w.staying("v2"))
		})
	}
}

func TestHeldBack_GrowsOnceItIsMended(t *testing.T) {
	for version, mend := range map[string]func(*world){
		"v1": func(w *world) { w.rollBack(true); w.force(`"instances":5`) },
		"v2": func(w *world) { w.play("restart /web") },
	} {
		w := waitingWeb(t)
		w.force(`"instances":5`)
		w.rollBackAPI()
		w.play("pass 5s")
		require.Contains(t, w.problemCodes(), "service-outdated")
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"instances":4}`)}), "must be at most 3")

		mend(w)
		w.settle()
		require.Len(t, strings.Fields(w.staying(version)), 5)
	}
}

func TestHeldBack_MoreInstancesThanRunWaitToo(t *testing.T) {
	for _, n := range []int{2, 4} {
		w := privateWorld(t)
		w.releaseWithScale("slow", "v2", 3)
		require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"instances":2}`)}), "answer 409")
		w.force(fmt.Sprintf(`"instances":%d`, n))
		require.Empty(t, w.staying("v2"))
		w.play("place; next-leader")
		require.Empty(t, w.staying("v2"))
		require.Equal(t, []string{"/api /web"}, w.deploying())

		w.play("run api1")
		w.settle()
		require.Len(t, strings.Fields(w.staying("v2")), n)
	}
}

// The dependency becomes available while the scaling is being stored.
func TestHeldBack_TheWaitEndsDuringAScaling(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("slow", "v2", 3)
	w.play("place")
	commit := w.c.Step(w.now, Asked{Request: marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Body: []byte(`{"instances":2}`)}}, nil)
	w.play("run api1")
	w.work(commit)
	require.Len(t, strings.Fields(w.staying("v2")), 2)
}

func TestHeldBack_ScalingAGroup(t *testing.T) {
	w := waitingWeb(t)
	w.rollBackAPI()
	w.request(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(`[{"id":"/api","instances":2},{"id":"/web","instances":2}]`)})
	w.play("place; run api3")
	require.Equal(t, "web1 web2", w.staying("v1"))
	require.Empty(t, w.staying("v2"))
}

func TestHeldBack_CancellingTheScalingReturnsToWhatRuns(t *testing.T) {
	w := waitingWeb(t)
	w.rollBackAPI()
	w.force(`"instances":2`)
	w.play("cancel")
	require.Equal(t, "3 v1", w.definition())
	require.Empty(t, w.staying("v2"))
}

func TestHeldBack_WhatStillReleasesIt(t *testing.T) {
	for name, release := range map[string]func(*world){
		"AFixWithANewNumber": func(w *world) {
			w.releaseWithScale("fixed", "v2", 4)
			require.Empty(w.t, w.staying("v2"), "it waits for /api")
			w.play("place; run api3; kill-done api1")
		},
		"TheSameDefinition": func(w *world) { w.rollBackAPI(); w.force(`"instances":3`) },
		"ARestart":          func(w *world) { w.rollBackAPI(); w.play("restart /web") },
	} {
		t.Run(name, func(t *testing.T) {
			w := waitingWeb(t)
			release(w)
			require.NotEmpty(t, w.staying("v2"))
			require.Equal(t, restarting, w.c.appOf("/web").mode)

			w.force(`"instances":5`)
			require.Equal(t, restarting, w.c.appOf("/web").mode, "scaling does not halt its own upgrade")
		})
	}
}

func TestHeldBack_NeedsADependency(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"new"`)
	w.play("cancel force")
	w.force(`"instances":3`)
	require.Equal(t, restarting, w.c.appOf("/web").mode)
}

func TestHeldBack_NotByADependencyThatWasNotReleased(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 1)
	w.play("place; run api1; place; run web1")
	w.force(`"cmd":"v2"`)
	w.play("cancel force")
	w.force(`"instances":3`)
	require.Equal(t, restarting, w.c.appOf("/web").mode)
}

// The upgrade of /web had begun when it was halted, so it waits for nothing.
func TestHeldBack_NotAfterItsUpgradeHasBegun(t *testing.T) {
	halts := map[string]func(*world){
		"Alone": func(w *world) { w.force(`"cmd":"v2"`) },
		"AfterItsDependency": func(w *world) {
			w.releaseWithScale("v2", "v2", 1)
			w.play("place; run api2; kill-done api1")
		},
		"BehindAScaling": func(w *world) {
			w.request(marathontypes.Request{Do: marathontypes.PutAll, Body: []byte(`[{"id":"/api","instances":3},{"id":"/web","cmd":"v2"}]`)})
		},
	}
	for name, release := range halts {
		for _, failover := range []string{"pass 1s", "next-leader"} {
			t.Run(name+"/"+failover, func(t *testing.T) {
				w := privateWorld(t)
				w.releaseWithScale("v1", "v1", 1)
				w.play("place; run api1; place; run web1")
				release(w)
				w.play("cancel force")
				w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: []byte(`{"instances":2}`)})
				w.play(failover)

				w.force(`"instances":3`)
				require.Empty(t, w.warnings)
				require.Equal(t, restarting, w.c.appOf("/web").mode)
			})
		}
	}
}

// The release of /web has had to wait, so its mark must go when its upgrade begins.
func TestHeldBack_NotByALaterReleaseOfItsDependency(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 1)
	w.play("place; run api1; place; run web1")
	w.releaseWithScale("v2", "v2", 1)
	w.play("place; run api2; kill-done api1; cancel force; next-leader")
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Body: []byte(`{"cmd":"v3"}`)})

	w.force(`"instances":3`)
	require.Equal(t, restarting, w.c.appOf("/web").mode)
}

// The release is halted while /web waits, and a scaling of /api then finishes the upgrade of /api.
func TestHeldBack_UntilItsDependencyIsReleased(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 1)
	w.play("place; run api1; place; run web1")
	w.releaseWithScale("v2", "v2", 1)
	w.play("cancel force")
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Body: []byte(`{"instances":2}`)})
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"instances":3}`)}), "held back")

	w.play("kill-done api2; place; run api3 api4; kill-done api1")
	w.force(`"instances":3`)
	require.Equal(t, restarting, w.c.appOf("/web").mode)
}

func TestHeldBack_OutlastsTheVersionsOfItsDependency(t *testing.T) {
	w := waitingWeb(t)
	w.rollBackAPI()
	for n := range 60 {
		w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Force: true, Body: fmt.Appendf(nil, `{"instances":%d}`, 2-n%2)})
	}
	w.play("next-leader")
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Body: []byte(`{"instances":4}`)}), "held back")
}

// In each fixture, one instance of /web runs "v1", and its release "v2" has three. Those named unmarked
// are stores of release 14, which did not record a wait.
func TestLoad_HeldBackFixtures(t *testing.T) {
	for name, held := range map[string]bool{
		"store-left-behind.json":          true,
		"store-left-behind-unmarked.json": true,
		"store-waiting-unmarked.json":     true,
		"store-halted-unmarked.json":      false, // and its dependency was scaled
	} {
		t.Run(name, func(t *testing.T) {
			w := loadFixture(t, name)
			w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, Body: []byte(`{"instances":2}`)})
			require.Equal(t, held, w.c.appOf("/web").mode != restarting)
			require.Equal(t, held, w.staying("v2") == "")
		})
	}
}

func TestHeldBack_ALostInstanceIsReplacedWithItsVersion(t *testing.T) {
	states := map[string]func(*world){
		"Waiting":    func(*world) {},
		"LeftBehind": (*world).rollBackAPI,
		"NextLeader": func(w *world) { w.rollBackAPI(); w.play("next-leader; run api1 web1 web2 web3") },
		"Grown":      func(w *world) { w.force(`"instances":5`); w.rollBackAPI() },
		"WaitsAgain": func(w *world) { w.rollBackAPI(); w.releaseWithScale("broken again", "v3", 3) },
	}
	for state, enter := range states {
		for _, lost := range []string{"web1", "web1 web2 web3"} {
			t.Run(state+"/"+lost, func(t *testing.T) {
				w := waitingWeb(t)
				enter(w)
				w.play("end " + lost + "; pass 1m; place")
				require.Len(t, strings.Fields(w.staying("v1")), 3)
				require.Empty(t, w.staying("v2")+w.staying("v3"))
			})
		}
	}
}

func TestHeldBack_ARestartReleasesAnAppThatHasLostAllInstances(t *testing.T) {
	w := waitingWeb(t)
	w.rollBackAPI()
	w.play("end web1 web2 web3; restart /web")
	w.settle()
	require.Len(t, strings.Fields(w.staying("v2")), 3)
	require.Empty(t, w.staying("v1"))
}

func TestHeldBack_ANewLeaderReplacesTheLastInstance(t *testing.T) {
	w := waitingWeb(t)
	w.rollBackAPI()
	w.play("end web1 web2 web3; next-leader; run api1; pass 1m")
	require.Len(t, strings.Fields(w.staying("v1")), 3)
	require.Empty(t, w.staying("v2"))
}

// Only one instance of "v2" has found a place, so the last version that was fully available is "v1".
func TestHeldBack_PrefersTheVersionThatWasLost(t *testing.T) {
	w := privateWorld(t)
	w.releaseWithScale("v1", "v1", 1)
	w.play("place; run api1; place; run web1")
	w.force(`"cmd":"v2","instances":2`)
	w.play("place; run web2; end web1")
	w.releaseWithScale("broken", "v3", 2)
	w.play("place; end api2")
	w.rollBackAPI()

	w.play("end web2 web3; pass 1m")
	require.NotEmpty(t, w.staying("v2"))
	require.Empty(t, w.staying("v1")+w.staying("v3"))
}
