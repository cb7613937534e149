package backupwriter

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
)

// The first build with backups wrote this item.
func TestBackupSeries_Fixture(t *testing.T) {
	const stored = `{"name":"20260101T000000Z-aaaaaa","cluster":"meros-1","reign":7,"salt":"c2FsdA=="}`
	var series backupSeries
	require.NoError(t, json.Unmarshal([]byte(stored), &series))
	require.Equal(t, backupSeries{"20260101T000000Z-aaaaaa", "meros-1", 7, []byte("salt")}, series)
	require.True(t, series.continuesIn("meros-1", 1000))
	require.False(t, series.continuesIn("meros-1", 7+registry.SkippedReigns))
	require.False(t, series.continuesIn("meros-2", 8))
}
