package marathoncore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// waitingWorld has web1 and web2 on the slaves s1 and s2, and api1 on s3. Each takes one cpu. In two
// deployments, api2 has just begun its trial of 75 s, and the new instances of /web wait.
func waitingWorld(t *testing.T, release string) *world {
	w := servingWorld(t, `,"cpus":1,"upgradeStrategy":{"rollbackAfterSeconds":120}`)
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Body: []byte(`{"cmd":"good","cpus":1,"healthChecks":[{}]}`)})
	w.play("place; run api1")
	w.live(5)

	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Body: []byte(`{"cmd":"new"}`)})
	w.play("place; run api2")
	w.live(5)
	w.force(`"cmd":"new"` + release)
	return w
}

// placeOnly places the instance with a name, and leaves the others waiting.
func (w *world) placeOnly(name string) {
	n := slices.IndexFunc(w.waits, func(t core.Task) bool { return string(t.Task.ID) == w.id(name) })
	w.waits[0], w.waits[n] = w.waits[n], w.waits[0]
	w.place(1)
}

// awaitRollback returns after how many seconds /web is first reported as stuck, and is rolled back.
func (w *world) awaitRollback() (stuck, rolledBack int) {
	isStuck := func(p offer.Problem) bool { return p.Code == "deployment-stuck" && p.Subject == "/web" }
	for w.c.latest("/web").def.Cmd != "good" {
		require.Less(w.t, rolledBack, 1000)
		w.live(1)
		rolledBack++
		if stuck == 0 && slices.ContainsFunc(w.c.problems, isStuck) {
			stuck = rolledBack
		}
	}
	return stuck, rolledBack
}

func TestTrialWait_WhoIsExcused(t *testing.T) {
	for name, tc := range map[string]struct {
		release, script string
		slaveCPUs       int64 // of s3; 0 if the master lists no slaves
		excuse          int   // seconds
	}{
		"SameSize":         {excuse: 75},
		"OnlyThatHost":     {release: `,"constraints":[["hostname","LIKE","host3"]]`, excuse: 75},
		"AnotherHost":      {release: `,"constraints":[["hostname","UNLIKE","host3"]]`},
		"LargerAndFits":    {release: `,"cpus":2`, slaveCPUs: 2, excuse: 75},
		"LargerThanSlave":  {release: `,"cpus":3`, slaveCPUs: 2},
		"LargerAndUnknown": {release: `,"cpus":2`},
		"OnlyReservations": {release: `,"role":"db","acceptedResourceRoles":["db"]`},
		"SlaveIsDrained":   {script: "drain s3"},
		"BelowItsMinimum":  {script: "end web1"},
		"HasCrashed":       {script: "place; end web3 web4"},
		"NeverStarts":      {script: "place"},
	} {
		t.Run(name, func(t *testing.T) {
			w := waitingWorld(t, tc.release)
			if tc.slaveCPUs > 0 {
				size := resource.Must(fmt.Sprintf("cpus:%d;mem:4096", tc.slaveCPUs)).Quantities()
				w.live(4)
				require.True(t, w.watchesSlaves)
				w.step(SlavesListed{Slaves: []offer.ListedSlave{{ID: "s3", Resources: size}}})
				tc.excuse -= 4
			}
			if tc.script != "" {
				w.play(tc.script)
			}

			stuck, rolledBack := w.awaitRollback()
			require.InDelta(t, 60+tc.excuse, stuck, 2)
			require.InDelta(t, 120+tc.excuse, rolledBack, 2)
		})
	}
}

func TestTrialWait_ATrialThatBeginsAgainExcusesOnce(t *testing.T) {
	w := waitingWorld(t, "")
	w.live(70)
	w.play("end api2")
	w.live(5)
	w.placeOnly("api3")
	w.play("run api3")
	w.live(5)
	require.True(t, w.c.appOf("/api").trialRuns())

	_, rolledBack := w.awaitRollback()
	require.InDelta(t, 75+120-80, rolledBack, 2)
}

func TestTrialWait_TheNextTrialExcusesAgain(t *testing.T) {
	w := waitingWorld(t, "")
	w.live(80)
	w.play("kill-done api1")
	w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/api", Body: []byte(`{"cmd":"newer"}`)})
	w.placeOnly("api3")
	w.play("run api3")
	w.live(5)

	stuck, rolledBack := w.awaitRollback()
	require.InDelta(t, 75+60, stuck, 2)
	require.InDelta(t, 75+120, rolledBack, 2)
}
