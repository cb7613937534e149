package reclaim

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReclaim_ReadsAFile(t *testing.T) {
	source := noticeSource{address: filepath.Join(t.TempDir(), "notice")}
	at, err := source.read(t.Context())
	require.NoError(t, err)
	require.Zero(t, at)
	require.NoError(t, os.WriteFile(source.address, []byte("\ufeff{\"Time\": \"2027-01-31T08:00:00Z\"}\r\n"), 0o600))
	at, err = source.read(t.Context())
	require.NoError(t, err)
	require.Equal(t, time.Date(2027, 1, 31, 8, 0, 0, 0, time.UTC), at)
	require.NoError(t, os.WriteFile(source.address, []byte("FALSE"), 0o600))
	_, err = source.read(t.Context())
	require.ErrorContains(t, err, `the notice is "FALSE"`)
}

func FuzzReclaimNotice(f *testing.F) {
	f.Add([]byte(`{"action": "stop", "time": "2027-01-31T08:00:00Z"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		at, err := parseNotice(text)
		require.Equal(t, err != nil, at.IsZero())
	})
}
