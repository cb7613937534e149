package slavecore

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// The shell relies on the order: a task whose end is in the journal has been recorded.
func TestEndedPrecedesTheCheckpointOfTheEnd(t *testing.T) {
	cfg := newWorld(t).cfg
	cfg.KeepsHistory = true
	task := &offer.Task{ID: "t", Command: &offer.Command{Value: "true"}}
	journal := []Record{&Boot{ID: cfg.BootID}, &Registered{Cluster: "k1", Slave: offer.Slave{ID: "s-1", Resources: cfg.Slave.Resources}},
		&Launched{Framework: &offer.Framework{ID: "f"}, Role: "*", Task: task, Container: "c", At: epoch}}
	isEnded := func(e Effect) bool { _, ok := e.(Ended); return ok }
	core, err := New(epoch, cfg, journal)
	require.NoError(t, err)
	core.Step(epoch, Started{Container: "c"}, nil)
	require.Equal(t, offer.Running, core.Live("f", "t").State)

	usage, end := Usage{CPUTime: time.Second, PeakMemory: 1 << 20}, epoch.Add(time.Minute)
	effects := core.Step(end, Exited{Container: "c", Known: true, Usage: usage}, nil)
	i := slices.IndexFunc(effects, isEnded)
	require.GreaterOrEqual(t, i, 0)
	ended := effects[i].(Ended)
	require.Equal(t, []any{task, epoch, end, usage, offer.Finished}, []any{ended.Task, ended.Accepted, ended.At, ended.Usage, ended.Status.State})
	require.Nil(t, core.Live("f", "t"))

	journal = append(journal, effects[len(effects)-1].(Checkpoint).Records...)
	core, err = New(end, cfg, journal)
	require.NoError(t, err)
	require.False(t, slices.ContainsFunc(core.Step(end, Tick{}, nil), isEnded), "a restart does not record it again")
}
