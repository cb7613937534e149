package marathoncore

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
)

const dataVolume = `,"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}`

// definition sums up the latest version of /web.
func (w *world) definition() string {
	def := w.c.latest("/web").def
	return fmt.Sprint(def.Instances, " ", def.Cmd)
}

// rollBack returns /web to its last available version.
func (w *world) rollBack(keepScale bool) {
	body := fmt.Appendf(nil, `{"version":%q}`, w.c.AvailableVersions("/web")[0])
	require.Contains(w.t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", Force: true, KeepScale: keepScale, Body: body}), "answer: done")
}

func TestRollback_NumberOfInstances(t *testing.T) {
	const bad = `"cmd":"bad"`
	for name, tc := range map[string]struct {
		fields  string
		changes []string
		want    string
	}{
		"ScaledUp":         {"", []string{bad, `"instances":8`}, "8 good"},
		"ScaledDown":       {"", []string{bad, `"instances":1`}, "2 good"},
		"WithTheRelease":   {"", []string{bad + `,"instances":4`, `"instances":8`}, "2 good"},
		"StoppedWhileBad":  {"", []string{bad, `"instances":0`, `"instances":2`, `"mem":64`}, "2 good"},
		"StoppedWhileGood": {"", []string{`"instances":0`, bad, `"instances":2`, `"mem":64`}, "2 good"},
		"Volumes":          {dataVolume, []string{bad, `"instances":8`}, "2 good"},
	} {
		for _, automatic := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/automatic=", automatic), func(t *testing.T) {
				w := servingWorld(t, `,"upgradeStrategy":{"rollbackAfterSeconds":30,"minimumHealthCapacity":0.5,"maximumOverCapacity":0}`+tc.fields)
				for _, change := range tc.changes {
					w.force(change)
				}
				if automatic {
					w.play("pass 31s")
				} else {
					w.rollBack(true)
				}
				require.Equal(t, tc.want, w.definition())
			})
		}
	}
}

func TestRollback_RestartsNoHealthyInstance(t *testing.T) {
	for keepScale, want := range map[bool]string{true: "3 good", false: "2 good"} {
		w := servingWorld(t, "")
		w.force(`"cmd":"bad"`)
		w.force(`"instances":3`)
		w.rollBack(keepScale)
		require.Equal(t, want, w.definition())
		require.Equal(t, 2, w.c.appOf("/web").count(available, stale))
	}
}

func TestRollback_OfAPod(t *testing.T) {
	w := privateWorld(t)
	w.forcePod("good", 1)
	w.play("place; run web1/c")
	good, err := json.Marshal(w.c.latest("/web").def.Pod)
	require.NoError(t, err)
	w.forcePod("bad", 1)
	w.forcePod("bad", 3)
	status, _ := w.c.Pod("/web")
	require.True(t, status.Instances[0].Outdated)

	w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/web", Force: true, KeepScale: true, Body: good})
	status, _ = w.c.Pod("/web")
	require.Equal(t, 3, status.Spec.Scaling.Instances)
	require.Equal(t, "STABLE", status.Instances[0].Status)
	require.False(t, status.Instances[0].Outdated)
}

func TestRollback_KeepScaleNeedsAVersion(t *testing.T) {
	w := servingWorld(t, "")
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.Put, ID: "/web", KeepScale: true, Body: []byte(`{"cmd":"new"}`)}), "keepScale")
	pod := []byte(`{"id":"/pod","containers":[{"name":"c","exec":{"command":{"shell":"x"}}}]}`)
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/pod", KeepScale: true, Body: pod}), "keepScale")
}

func TestRollback_UndoesAStuckScaling(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"instances":800`)
	w.rollBack(true)
	require.Equal(t, "2 good", w.definition())
}

func TestRollback_LeavesAStoppedAppStopped(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"cmd":"new","instances":0`)
	w.force(`"instances":2`)
	w.play("cancel")
	require.Equal(t, "0 new", w.definition())
}

func TestRollback_TargetOutlastsRetention(t *testing.T) {
	w := servingWorld(t, "")
	w.force(`"instances":0`)
	w.play("kill-done web1 web2")
	for n := range 60 {
		w.force(fmt.Sprintf(`"cmd":"untried%d"`, n))
	}
	w.rollBack(false)
	require.Equal(t, "0 good", w.definition())
}
