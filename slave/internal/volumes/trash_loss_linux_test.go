package volumes

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The marker's path and the meaning of its time are a stored format.
func (x *trashTest) storedLossMarker() string {
	return filepath.Join(x.env.WorkDir(), "volumes", "trash-lost-until")
}

func TestTrashLoss_SurvivesARestart(t *testing.T) {
	x := newTrashTest(t)
	deleted := x.now.Add(-24 * time.Hour) // unlike any time that the file system gives
	x.now = deleted
	x.destroy("db", "first")
	require.Zero(t, x.trashLostUntil())

	x.now = x.now.Add(2 * time.Hour)
	x.SweepTrash(t.Context())
	require.WithinDuration(t, deleted, x.trashLostUntil(), 0)

	x.restart()
	require.WithinDuration(t, deleted, x.trashLostUntil(), time.Second)
}

func TestTrashLoss_ARestartLosesNothing(t *testing.T) {
	x := newTrashTest(t)
	first := x.now.Add(-24 * time.Hour)
	x.now = first
	x.destroy("db", "first")
	x.destroy("db", "second")

	x.now = x.now.Add(2 * time.Hour) // entries do not expire while the slave is down
	x.restart()
	require.Less(t, x.trashLostUntil(), first)
}

func TestTrashLoss_WithoutATrash(t *testing.T) {
	x := newTrashTest(t)
	for _, lose := range []func(){
		func() { x.destroy("db", "erased") },
		func() { require.Equal(t, http.StatusOK, x.restore(archiveOf(t, "new")).Code) },
	} {
		x.now = x.now.Add(time.Hour)
		deleted := x.now
		x.env.Keep = 0
		require.WithinDuration(t, x.now, x.trashLostUntil(), 0)
		lose()

		x.env.Keep = time.Hour
		x.restart()
		require.WithinDuration(t, deleted, x.trashLostUntil(), time.Second)
	}
}

func TestTrashLoss_StoredMarker(t *testing.T) {
	x := newTrashTest(t)
	until := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	require.NoError(t, os.WriteFile(x.storedLossMarker(), nil, 0o600))
	require.NoError(t, os.Chtimes(x.storedLossMarker(), until, until))

	x.restart()
	require.WithinDuration(t, until, x.trashLostUntil(), 0)
}

// An earlier release has left a trash, and no marker.
func TestTrashLoss_WithoutAMarker(t *testing.T) {
	x := newTrashTest(t)
	x.destroy("db", "first")
	require.NoError(t, os.RemoveAll(x.storedLossMarker()))

	x.restart()
	require.WithinDuration(t, x.now.Add(-x.env.Keep), x.trashLostUntil(), 0)
}
