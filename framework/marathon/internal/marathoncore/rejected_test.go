package marathoncore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
)

// settle lets the deployment of /web succeed.
func (w *world) settle() {
	a := w.c.appOf("/web")
	for a.deployment != nil {
		w.play("place")
		for _, i := range a.instances.Values() {
			if i.terminating {
				w.play("kill-done " + w.name(i.id))
			} else {
				w.play("run " + w.name(i.id))
			}
		}
	}
}

// deploy changes /web, lets that succeed, and returns the version.
func (w *world) deploy(fields string) spec.Time {
	w.force(fields)
	w.settle()
	return w.c.latest("/web").at
}

func versionField(at spec.Time) string { return fmt.Sprintf(`"version":%q`, at) }

// goodVersions sums up the versions to which a rollback may return.
func (w *world) goodVersions() (all []string) {
	for _, at := range w.c.GoodVersions("/web") {
		def := w.c.Version("/web", at)
		all = append(all, fmt.Sprint(def.Instances, " ", def.Cmd))
	}
	return all
}

func TestRejected_UntilItIsAvailableAgain(t *testing.T) {
	w := servingWorld(t, "")
	good := w.c.latest("/web").at
	bad := w.deploy(`"cmd":"bad"`)
	w.play("restart /web")
	w.settle()

	w.force(versionField(good))
	require.Equal(t, []string{"2 good"}, w.goodVersions(), "also while the rollback runs")
	w.settle()
	w.force(`"instances":3`)
	w.play("next-leader")
	require.Equal(t, []string{"2 good", "2 good"}, w.goodVersions())
	require.Contains(t, w.c.AvailableVersions("/web"), bad)

	w.force(`"cmd":"bad"`)
	require.NotContains(t, w.goodVersions(), "2 bad")
	w.settle()
	require.Equal(t, []string{"3 bad", "2 good", "2 bad", "2 bad", "2 good"}, w.goodVersions())
}

func TestRejected_NotByUndoingAScalingOrARestart(t *testing.T) {
	for name, change := range map[string]func(*world){
		"Scaling": func(w *world) { w.force(`"instances":3`) },
		"Restart": func(w *world) { w.play("restart /web") },
	} {
		w := servingWorld(t, "")
		change(w)
		w.play("cancel")
		require.Equal(t, w.c.AvailableVersions("/web"), w.c.GoodVersions("/web"), name)
		require.NotEmpty(t, w.goodVersions(), name)
	}
}

// The rollback never finishes, so the rejected release is the last one that was available.
func TestRejected_IsNoTargetOfACancel(t *testing.T) {
	for name, tries := range map[string]int{"Soon": 1, "AfterRetention": 60} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, "")
			good := w.c.latest("/web").at
			w.deploy(`"cmd":"bad"`)
			w.force(versionField(good))
			for n := range tries {
				w.force(fmt.Sprintf(`"cmd":"fix%d"`, n))
			}
			w.play("cancel")
			require.Equal(t, "2 good", w.definition())
		})
	}
}

func TestRejected_CancellingARollbackUndoesIt(t *testing.T) {
	w := servingWorld(t, "")
	good := w.c.latest("/web").at
	bad := w.deploy(`"cmd":"bad"`)
	w.deploy(versionField(good))

	w.force(versionField(bad))
	require.Empty(t, w.goodVersions())
	require.True(t, w.c.appOf("/web").isProven(bad), "so it has no trial")
	w.play("cancel")
	require.Equal(t, "2 good", w.definition())
}

func TestRejected_NoGoodVersionIsARefusal(t *testing.T) {
	w := servingWorld(t, `,"upgradeStrategy":{"rollbackAfterSeconds":30}`)
	good := w.c.latest("/web").at
	bad := w.deploy(`"cmd":"bad"`)
	w.deploy(versionField(good))

	w.force(versionField(bad))
	w.play("pass 31s")
	require.Equal(t, "2 bad", w.definition(), "the automatic rollback neither chooses good nor deletes the app")

	w.force(`"cmd":"fix"`)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Cancel, ID: w.c.deployments[0].ID}), "answer 409")
	require.Equal(t, "2 fix", w.definition())
}

func TestRejected_IsNoTargetOfAStalledRollback(t *testing.T) {
	w := servingWorld(t, `,"upgradeStrategy":{"rollbackAfterSeconds":30}`)
	good := w.c.latest("/web").at
	w.deploy(`"cmd":"bad"`)
	w.force(versionField(good))
	w.play("pass 31s")
	require.Equal(t, "2 good", w.definition())
}

const rollsBackItself = `,"upgradeStrategy":{"rollbackAfterSeconds":30,"minimumHealthCapacity":0}`

// crash ends the instances of /web that were asked to, and has all others of its latest version fail.
func (w *world) crash() {
	a := w.c.appOf("/web")
	for _, i := range a.instancesWhere(func(i *instance) bool { return i.terminating }) {
		w.play("kill-done " + w.name(i.id))
	}
	w.play("place")
	for _, i := range a.instancesWhere(func(i *instance) bool { return i.class&stale == 0 }) {
		w.play("end " + w.name(i.id))
	}
}

// "good" no longer starts, as after a migration by "new".
func TestRejected_AFailingRollbackReturnsToWhatLastServed(t *testing.T) {
	for name, tc := range map[string]struct {
		fields string
		goOn   func(*world)
		want   string
	}{
		"Crashes": {rollsBackItself, (*world).crash, "2 new"},
		"NoPlace": {rollsBackItself, func(w *world) { w.play("kill-done web3 web4") }, "2 new"},
		"Hangs":   {`,"upgradeStrategy":{"rollbackAfterSeconds":30}`, func(w *world) { w.play("place") }, "2 new"},
		"Scaled":  {`,"upgradeStrategy":{"rollbackAfterSeconds":30}`, func(w *world) { w.crash(); w.force(`"instances":3`) }, "3 new"},
		"FixFails": {rollsBackItself, func(w *world) {
			w.crash()
			w.force(`"cmd":"fix"`)
			w.play("next-leader")
		}, "2 new"},
		"NextLeader": {rollsBackItself, func(w *world) { w.crash(); w.play("next-leader") }, "2 new"},
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, tc.fields)
			good := w.c.latest("/web").at
			w.deploy(`"cmd":"new"`)
			w.force(versionField(good))

			tc.goOn(w)
			w.play("pass 31s")
			require.Equal(t, tc.want, w.definition())
			w.play("pass 10m")
			require.Equal(t, tc.want, w.definition(), "the two do not take turns")
		})
	}
}

func (w *world) crashTwice() {
	w.crash()
	w.play("pass 5s")
	w.crash()
}

func TestRejected_AFailingRollbackIsNoGoodVersion(t *testing.T) {
	for name, fail := range map[string]func(*world){
		"Crashes":    (*world).crashTwice,
		"Hangs":      func(w *world) { w.play("place; pass 61s") },
		"Halted":     func(w *world) { w.crashTwice(); w.play("cancel force") },
		"Down":       func(w *world) { w.play("place; end web5 web3 web4") },
		"NextLeader": func(w *world) { w.crashTwice(); w.play("next-leader; run web3 web4"); w.crashTwice() },
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, "")
			good := w.c.latest("/web").at
			w.deploy(`"cmd":"new"`)
			w.force(versionField(good))
			require.Equal(t, []string{"2 good"}, w.goodVersions(), "a repeated command must not undo it")

			fail(w)
			require.Equal(t, []string{"2 new"}, w.goodVersions())
		})
	}
}

// The failure of "good" may be that of a database, and pass.
func TestRejected_AFailingRollbackToWhatLastServedGoesOn(t *testing.T) {
	w := servingWorld(t, rollsBackItself)
	good := w.c.latest("/web").at
	w.force(`"cmd":"bad"`)
	w.crash()
	w.force(versionField(good))
	rollback := w.c.deployments[0].ID
	w.crash()
	require.Empty(t, w.goodVersions())

	w.play("pass 31s")
	require.Len(t, w.c.deployments, 1)
	require.Equal(t, rollback, w.c.deployments[0].ID)

	w.force(`"cmd":"fix"`)
	w.play("pass 31s")
	require.Equal(t, "2 good", w.definition())
}

func TestRejected_AFailingRollbackOfAPod(t *testing.T) {
	const pod = `{"id":"/web","scheduling":{"upgrade":{"rollbackAfterSeconds":30}},"containers":[{"name":"c","exec":{"command":{"shell":%q}}}]}`
	w := privateWorld(t)
	w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/web", Body: fmt.Appendf(nil, pod, "good")})
	w.play("place; run web1/c")
	good := entry("", w.c.latest("/web").def.Pod).Value
	w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/web", Body: fmt.Appendf(nil, pod, "new")})
	w.play("place; run web2/c; kill-done web1/c")
	served := w.c.latest("/web")

	w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/web", KeepScale: true, Body: good})
	w.play("place; end web3/c web2/c")
	require.Equal(t, []spec.Time{served.at}, w.c.GoodVersions("/web"))
	w.play("pass 31s")
	require.Equal(t, served.configVersion, w.c.latest("/web").configVersion)
}

func TestRejected_ASlowOrFinishedRollbackDoesNotFail(t *testing.T) {
	for name, goOn := range map[string]func(*world){
		"OneFault":     func(w *world) { w.play("place; end web5") },
		"OldOnesCrash": func(w *world) { w.play("place; end web3 web4") },
		"WaitsForRoom": func(w *world) { w.play("pass 10m") },
		"LaterScaling": func(w *world) { w.settle(); w.force(`"instances":3`); w.play("place; end web7; pass 61s") },
		"LaterRestart": func(w *world) { w.settle(); w.play("restart /web"); w.crash() },
	} {
		t.Run(name, func(t *testing.T) {
			w := servingWorld(t, "")
			good := w.c.latest("/web").at
			w.deploy(`"cmd":"bad"`)
			w.force(versionField(good))
			goOn(w)
			require.Contains(t, w.goodVersions(), "2 good")
			require.NotContains(t, w.goodVersions(), "2 bad")
		})
	}
}
