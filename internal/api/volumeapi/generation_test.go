package volumeapi

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMarkMoved_TheEntryOfAMoveSaysSo(t *testing.T) {
	const first = "db.11111111-1111-4111-8111-111111111111"
	entry := func(generation, state string) *Entry {
		return &Entry{Volume: first + ".0", Role: "db", Reason: "deleted",
			Labels: map[string]string{"meros.generation": generation, "meros.lineage": first, "meros.copy-state": state}}
	}
	reasons := func(volumes []*Volume, entries ...*Entry) (all []string) {
		(&Survey{Volumes: volumes}).markMoved(entries)
		for _, e := range entries {
			all = append(all, string(e.Reason))
		}
		return all
	}

	require.Equal(t, []string{"moved"}, reasons([]*Volume{{Role: "db", Lineage: first, Generation: 2}}, entry("", "")))
	require.Equal(t, []string{"deleted"}, reasons([]*Volume{{Role: "db", Lineage: "another", Generation: 2}}, entry("", "")))
	require.Equal(t, []string{"moved", "deleted"}, reasons(nil, entry("", ""), entry("2", "")))
	require.Equal(t, []string{"deleted", "deleted"}, reasons(nil, entry("", ""), entry("2", "filling")), "a move that has failed")
}
