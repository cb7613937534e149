package marathoncore

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/offer"
)

// newDatabase creates /db, whose instance db1 has no place yet.
func newDatabase(t *testing.T) (w *world, do func(cmd, input string, args ...string) string) {
	return newDatabaseOnLoss(t, "wait")
}

func newDatabaseOnLoss(t *testing.T, onLoss string) (w *world, do func(cmd, input string, args ...string) string) {
	w = newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}})
	w.begin()
	do = func(cmd, input string, args ...string) string {
		d := &datadriven.TestData{Cmd: cmd, Input: input}
		for _, a := range args {
			d.CmdArgs = append(d.CmdArgs, datadriven.CmdArg{Key: a})
		}
		return w.run(t, d)
	}
	do("create", `{"id":"db","cmd":"serve","role":"db","container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10,"onLoss":"`+onLoss+`"}}]}}`)
	return w, do
}

func TestQueue_SaysWhyAnInstanceWithVolumesIsDown(t *testing.T) {
	w, do := newDatabase(t)
	requireWhy := func(want string) {
		t.Helper()
		require.Len(t, w.c.Queue(), 1)
		require.Contains(t, w.c.Queue()[0].Why, want)
	}
	do("place", "")
	do("run", "db1")
	do("change-volumes", `{"action":"hold","stop":true}`, "/db", "db1")
	do("kill-done", "db1")
	requireWhy("held")
	do("change-volumes", `{"action":"release"}`, "/db", "db1")
	do("place", "")
	do("run", "db1")
	require.Empty(t, w.c.Queue())
	do("lose", "db1")
	requireWhy("slave host2, which has its volumes, is unreachable (if it will not return: meros gone s2)")
	do("gone", "", "db1")
	w.pass(time.Minute)
	requireWhy("meros volumes restore")
}

func TestVolumes_AWaitCannotBeAcknowledged(t *testing.T) {
	_, do := newDatabase(t)
	do("place", "")
	do("run", "db1")
	do("gone", "", "db1")
	require.Regexp(t, "answer 409: .*meros volumes restore", do("change-volumes", `{"action":"acknowledge"}`, "/db", "db1"))
}

func TestProblems_AHoldIsNotBlamedOnEarlierFailures(t *testing.T) {
	w, do := newDatabase(t)
	do("place", "")
	for range crashLoop {
		do("run", "db1")
		do("end", "db1")
		w.pass(5 * time.Second)
		do("place", "")
	}
	do("run", "db1")
	w.pass(5 * time.Second)
	do("change-volumes", `{"action":"hold","stop":true}`, "/db", "db1")
	do("kill-done", "db1")
	w.pass(20 * time.Second)
	require.Empty(t, w.c.problems)
	do("change-volumes", `{"action":"renew"}`, "/db", "db1")
	w.pass(20 * time.Second)
	require.Len(t, w.c.problems, 1)
	require.Contains(t, w.c.problems[0].Message, "has 0 of 1 instances available; an instance is held")
	require.Contains(t, w.c.problems[0].Advice, "meros volumes")
}

func TestProblems_AVolumeThatKeptItsSize(t *testing.T) {
	w, do := newDatabase(t)
	id := offer.TaskID(w.id("db1"))
	w.waits = nil
	w.tell(core.Outcome{Kind: core.Launching, Task: id, Placed: core.Placed{Task: id, Attempt: 1, Slave: "s"}, Why: "slave old cannot"})
	do("run", "db1")
	w.pass(5 * time.Second)
	require.Len(t, w.c.problems, 1)
	require.Equal(t, "volume-not-resized", w.c.problems[0].Code)
	require.Contains(t, w.c.problems[0].Message, "slave old cannot")

	do("restart", "", "/db")
	do("kill-done", "db1")
	do("place", "")
	do("run", "db1")
	w.pass(5 * time.Second)
	require.Empty(t, w.c.problems)
}

func TestProblems_OnlyAWindowExcusesADrainedDatabase(t *testing.T) {
	for name, tc := range map[string]struct {
		instances   int
		unscheduled []offer.SlaveID
		want        offer.Severity
	}{
		"window":  {1, nil, offer.SeverityInfo},
		"drain":   {1, []offer.SlaveID{"s1"}, offer.SeverityCritical},
		"replica": {2, []offer.SlaveID{"s1"}, offer.SeverityInfo},
	} {
		w, do := newDatabase(t)
		do("patch", fmt.Sprintf(`{"instances":%d}`, tc.instances), "/db", "force")
		runWaiting(w)
		w.volumes = &offer.VolumeList{TakenDown: []offer.SlaveID{"s1"}, Unscheduled: tc.unscheduled}
		do("next-leader", "")
		for n := range tc.instances {
			do("run", fmt.Sprint("db", n+1))
		}

		do("kill-done", "db1")
		w.pass(time.Minute)
		require.Equal(t, []string{"service-unavailable"}, w.problemCodes(), name)
		require.Equal(t, tc.want, w.c.problems[0].Severity, name)
	}
}

func TestOnLoss_TheLatestVersionDecides(t *testing.T) {
	const body = `{"container":{"type":"MESOS","volumes":[{"containerPath":"data","mode":"RW","persistent":{"size":10%s}}]}}`
	for name, tc := range map[string]struct{ first, latest, problem string }{
		"Omitted":   {"", "", "volume-missing"},
		"ToOmitted": {"restart", "", "volume-missing"},
		"ToWait":    {"restart", `,"onLoss":"wait"`, "volume-missing"},
		"ToRestart": {"wait", `,"onLoss":"restart"`, "volume-lost"},
	} {
		t.Run(name, func(t *testing.T) {
			w, do := newDatabaseOnLoss(t, tc.first)
			do("place", "")
			do("run", "db1")
			w.pass(time.Minute)

			require.Contains(t, do("patch", fmt.Sprintf(body, `,"onLoss":"never"`), "/db"), "must be restart or wait")
			require.NotContains(t, do("patch", fmt.Sprintf(body, tc.latest), "/db"), "kill")
			require.Empty(t, w.c.Deployments())
			require.NotContains(t, do("next-leader", "")+do("run", "db1"), "kill")
			stored := w.store[versionKey("/db", w.c.latest("/db").at)]
			require.Equal(t, tc.latest != "", bytes.Contains(stored, []byte("onLoss")))

			do("gone", "", "db1")
			w.pass(time.Minute)
			require.Contains(t, w.problemCodes(), tc.problem)
			require.Equal(t, tc.problem == "volume-lost", len(w.waits) > 0)
		})
	}
}

func TestOnLoss_ChangesInAPodWithoutARestart(t *testing.T) {
	const body = `{"id":"/p","role":"db","volumes":[{"name":"v","persistent":{"size":10,"onLoss":%q}}],
		"containers":[{"name":"db","exec":{"command":{"shell":"serve"}},"volumeMounts":[{"name":"v","mountPath":"data"}]}]}`
	w := newWorld(t, marathontypes.Config{Seed: 1, Roles: []string{"*", "db"}})
	w.begin()
	require.Contains(t, w.request(marathontypes.Request{Do: marathontypes.CreatePod, Body: fmt.Appendf(nil, body, "wait")}), "launch")
	first := w.c.latest("/p")

	w.request(marathontypes.Request{Do: marathontypes.PutPod, ID: "/p", Force: true, Body: fmt.Appendf(nil, body, "restart")})
	require.Equal(t, first.configVersion, w.c.latest("/p").configVersion)
	require.Equal(t, "restart", w.c.latest("/p").def.Pod.Volumes[0].Persistent.OnLoss)
	require.Equal(t, "wait", first.def.Pod.Volumes[0].Persistent.OnLoss)
}
