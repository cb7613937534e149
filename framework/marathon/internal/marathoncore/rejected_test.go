package marathoncore

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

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
	require.Contains(t, w.request(Request{Do: Cancel, ID: w.c.deployments[0].ID}), "answer 409")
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
