package marathoncore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/inventory"
	"github.com/meros-project/meros/offer"
)

// newDeletedDatabase has two instances that are being killed.
func newDeletedDatabase(t *testing.T) (w *world, do func(cmd, input string, args ...string) string) {
	w, do = newDatabaseOnLoss(t, "restart")
	do("patch", `{"instances":2}`, "/db", "force")
	do("place", "")
	do("run", "db1 db2")
	do("delete", "", "/db")
	return w, do
}

func TestRevival_WaitsOnlyForDestroyedVolumes(t *testing.T) {
	w, do := newDeletedDatabase(t)
	do("kill-done", "db1")
	do("cancel", "")
	do("next-leader", "")
	require.Contains(t, do("kill-done", "db2"), "at home on s2")
	do("place", "")
	do("run", "db2")
	w.pass(time.Minute)
	require.Empty(t, w.waits)
	require.Contains(t, w.problemCodes(), "volume-missing")
	require.Contains(t, do("volumes", ""), "db3  idle [data] [10] empty: [0]")

	do("change-volumes", `{"action":"hold","target":true,"stop":true}`, "/db", "db3")
	do("place", "")
	require.Contains(t, do("change-volumes", `{"action":"finish","filled":[0],"restored":true}`, "/db", "db3"), "at home on s4")
	w.pass(time.Minute)
	require.NotContains(t, w.problemCodes(), "volume-missing")
}

func TestRevival_InstancesEndDuringTheCommit(t *testing.T) {
	w, do := newDeletedDatabase(t)
	do("store", "", "slow")
	do("cancel", "")
	do("kill-done", "db1")
	do("store", "", "works")
	do("kill-done", "db2")
	w.pass(time.Minute)
	require.Len(t, w.waits, 1)
	require.Contains(t, w.problemCodes(), "volume-missing")
}

func TestRevival_LeaderDiesAfterTheCommit(t *testing.T) {
	w, do := newDeletedDatabase(t)
	do("store", "", "slow")
	do("cancel", "")
	do("arrive", "")
	w.slow = false
	do("next-leader", "")
	do("kill-done", "db1 db2")
	w.pass(time.Minute)
	require.Len(t, w.waits, 2)
	require.NotContains(t, w.problemCodes(), "volume-missing")
}

func TestRevival_ByAGroupsVersion(t *testing.T) {
	w, do := newDeletedDatabase(t)
	do("kill-done", "db1 db2")
	back := fmt.Sprintf(`{"version":%q}`, w.c.GroupVersions("/")[1])
	do("put-group", back, "/", "dry-run")
	require.NotContains(t, do("volumes", ""), "idle")

	do("put-group", back, "/")
	w.pass(time.Minute)
	require.Empty(t, w.waits)
	require.Contains(t, w.problemCodes(), "volume-missing")
}

func TestRollback_KeepsANewDatabaseWhoseDependencyGoes(t *testing.T) {
	w, do := newDatabase(t)
	do("delete", "", "/db", "force")
	do("create", `{"id":"web","cmd":"old","instances":0}`)
	do("put-all", `[{"id":"web","cmd":"new","instances":1,"upgradeStrategy":{"rollbackAfterSeconds":30}},{"id":"dns","cmd":"serve"},
		{"id":"db","cmd":"serve","role":"db","dependencies":["/dns"],
		"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}]`)
	w.pass(time.Minute)
	require.Equal(t, "old", w.c.latest("/web").def.Cmd)
	require.Nil(t, w.c.latest("/dns").def)
	require.NotNil(t, w.c.latest("/db").def)
	require.Len(t, w.waits, 1)
}

func TestCancel_KeepsANewAppWithVolumes(t *testing.T) {
	w, do := newDatabase(t)
	do("delete", "", "/db", "force")
	do("put-all", `[{"id":"web","cmd":"serve"},{"id":"store","cmd":"serve","role":"db","healthChecks":[{"protocol":"MESOS_TCP"}],
		"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10}}]}}]`)
	do("place", "")
	do("run", "store1")

	answer := do("cancel", "")
	require.NotNil(t, w.c.latest("/store").def)
	require.Nil(t, w.c.latest("/web").def)
	require.Contains(t, fmt.Sprint(w.warnings), "/store stays")
	require.NotContains(t, answer, "kill store1")
}

func TestDryRun_KillsAndCancelsNothing(t *testing.T) {
	w, do := newDatabase(t)
	do("place", "")
	do("cancel", "", "force", "dry-run")
	require.Len(t, w.c.deployments, 1)

	do("kill", "db1", "dry-run")
	do("run", "db1") // it stores the instance again
	require.NotContains(t, do("next-leader", ""), "kill db1")
}

func TestRevival_AdvisesRecoveringTheSecondVolume(t *testing.T) {
	p := awaitsOperatorProblem(&idleVolume{ID: "db.x", App: "/db", Slave: "s1", Empty: []int{1}})
	require.NotContains(t, p.Message, "gone")
	require.Contains(t, p.Advice, "meros volumes recover db.x.1")
}

func TestVolumes_AdviceForALongIDIsNotCutOff(t *testing.T) {
	id := strings.Repeat("x", 100)
	require.LessOrEqual(t, len(missingVolumeAdvice(id)), offer.MaxProblemText)
	require.LessOrEqual(t, len(inventory.RecoverAdvice(id)), offer.MaxProblemText)
}
