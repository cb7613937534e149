package backupwriter

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
)

// The first build with backups wrote this item.
func TestBackupSeries_Fixture(t *testing.T) {
	const stored = `{"name":"20260101T000000Z-aaaaaa","cluster":"meros-1","reign":7,"salt":"c2FsdA=="}`
	var series backupSeries
	require.NoError(t, json.Unmarshal([]byte(stored), &series))
	require.Equal(t, backupSeries{Name: "20260101T000000Z-aaaaaa", Cluster: "meros-1", Reign: 7, Salt: []byte("salt")}, series)
	require.True(t, series.continuesIn("meros-1", 1000))
	require.False(t, series.continuesIn("meros-1", 7+registry.SkippedReigns))
	require.False(t, series.continuesIn("meros-2", 8))
}

// The first build that remembered backups wrote this item.
func TestBackupSeries_FixtureWithLastBackup(t *testing.T) {
	const stored = `{"name":"S","cluster":"meros-1","reign":7,"salt":"c2FsdA==",` +
		`"last":{"id":"B","reign":6,"index":41,"taken":"2026-01-01T00:00:00Z"},"place":"/mnt/backups",` +
		`"missing":{"id":"A","master":"m1:5050","since":"2026-01-01T00:00:00Z"}}`
	var series backupSeries
	require.NoError(t, json.Unmarshal([]byte(stored), &series))
	day := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	require.Equal(t, backupSeries{Name: "S", Cluster: "meros-1", Reign: 7, Salt: []byte("salt"), Place: "/mnt/backups",
		Last: backupMark{"B", 6, 41, day}, Missing: missingBackup{"A", "m1:5050", day}}, series)
}
