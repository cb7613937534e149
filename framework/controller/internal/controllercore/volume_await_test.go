package controllercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The fixture must never change. The volume of its task is created, and awaits data.
func TestLoad_OpensFixtureThatAwaitsData(t *testing.T) {
	w := openFile(t, "testdata/store-awaiting.txt", "", 2, nil)
	w.step(VolumesListed{})
	w.run(10 * time.Second)
	require.Empty(t, effectsOf[Launch](w))

	lists := effectsOf[SetProblems](w)
	problem := lists[len(lists)-1][0]
	require.Equal(t, "volume-missing", problem.Code)
	require.Contains(t, problem.Advice, "meros volumes recover script~db~0~in69ofl7b0.0")

	o, _ := w.objects.Get("db")
	require.True(t, o.AwaitsData)
	waiting, _ := o.tasks.Get("0")
	require.Equal(t, string(w.entries[1].Value), string(entry("", &waiting.taskRecord).Value))
}

// The fixture must never change. Its task awaits data that were on a gone slave.
func TestLoad_OpensFixtureWithAGoneSlave(t *testing.T) {
	w := openFile(t, "testdata/store-lost-on.txt", "", 2, nil)
	o, _ := w.objects.Get("db")
	waiting, _ := o.tasks.Get("0")
	require.Equal(t, "host-2", waiting.LostOn)
	require.Equal(t, string(w.entries[1].Value), string(entry("", &waiting.taskRecord).Value))
}

// The fixture must never change. Its task has HostRoot in a mount and a URI, and RestartOnLoss.
func TestLoad_OpensFixtureWithHostRootAndRestartOnLoss(t *testing.T) {
	w := openFile(t, "testdata/store-host-root.txt", "", 2, nil)
	launches := effectsOf[Launch](w)
	require.Len(t, launches, 1)

	saved := launches[0].Saved
	require.Equal(t, "/srv/a", saved.Task.Task.Volumes[0].HostRoot)
	require.Equal(t, "/srv/a", saved.Task.Task.Command.URIs[0].HostRoot)
	require.False(t, saved.KeepHome)
}
