package fileserver

import (
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/files"
)

// missingAfter runs a check at once, and returns the message of files-missing, if that is listed.
func (r *rig) missingAfter(check *restoreCheck) string {
	require.NoError(r.t, r.server.open(r.t.Context(), false))
	check.due = time.Time{}
	check.runIfDue(r.t.Context(), r.server)
	for _, p := range r.server.Problems() {
		if p.Code == "files-missing" {
			return p.Message
		}
	}
	return ""
}

func TestRestore_ReportsAShrunkPackUntilItIsPutBack(t *testing.T) {
	r, entries, pack := newPackedRig(t)
	backup, err := os.ReadFile(pack)
	require.NoError(t, err)
	r.pins = []byte(entries[0].Ref)
	_, err = r.collect("a", "0s")
	require.NoError(t, err)

	forged, err := files.Parse(entries[0].Ref)
	require.NoError(t, err)
	forged.Digest = strings.Repeat("0", 64)
	value := r.put("a", files.KindValue, string(entries[1].Ref+entries[2].Ref))
	r.pins = []byte(entries[0].Ref + entries[1].Ref + value + forged.Text())
	r.elect(2 * restoreGap)
	var check restoreCheck
	require.Contains(t, r.missingAfter(&check), "at least 2 of")

	require.NoError(t, os.WriteFile(pack, backup, 0o600))
	require.Empty(t, r.missingAfter(&check))
}

func TestRestore_ReportsAnEmptyStoreUntilResumed(t *testing.T) {
	r := newRig(t)
	r.pins = []byte(r.put("a", files.KindFile, "needed"))
	r.dir = t.TempDir()
	for election := range uint64(2) {
		r.elect(2*restoreGap + election)
		require.Contains(t, r.missingAfter(&restoreCheck{}), "at least 1 of")
	}
	require.NoError(t, r.as("admin").Do(t.Context(), http.MethodPost, "/resume", nil, nil))
	require.Empty(t, r.missingAfter(&restoreCheck{}))
}
