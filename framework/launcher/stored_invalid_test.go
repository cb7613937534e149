package launcher_test

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// Release 5 stored these jobs, which all start at the same time. Those that are refused today load, and
// fail without the valid ones that share their offer.
func TestStoredFormat_InvalidTasks(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/store-invalid-tasks.json")
	require.NoError(t, err)
	var entries map[string][]byte
	require.NoError(t, json.Unmarshal(text, &entries))
	st := store.Memory()
	for key, value := range entries {
		_, err = store.Commit(t.Context(), st, store.Change{Key: key, Value: value})
		require.NoError(t, err)
	}

	x := newFleet(t, 1, launcher.Config{Store: st}, frameworktest.Config{Slaves: 1})
	for id, says := range map[string]string{"dir": "WorkingDir", "rlimit": "Rlimits", "signal": "StopSignal", "discovery": "Discovery"} {
		result := x.wait(0, id)
		require.Equal(t, offer.Error, result.State, id)
		require.ErrorContains(t, result.Err(), says)
	}
	for _, id := range []string{"first", "last"} {
		require.NoError(t, x.wait(0, id).Err())
		require.Equal(t, offer.TaskID(id), x.runs(id)[0].Task.ID, "it is the first attempt")
	}

	again := timedJob("again", "1s")
	again.Task.WorkingDir = "work"
	require.ErrorContains(t, x.submit(0, again), `Task.Task.WorkingDir: working directory "work"`)
}
