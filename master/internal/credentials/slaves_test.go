package credentials

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/duty"
)

// The item's value is a fixture of the stored format.
func TestHasSuccessor(t *testing.T) {
	since := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for goneAt, want := range map[time.Time]bool{since.Add(time.Second): true, since.Add(-time.Second): false} {
		state := registry.New()
		entry := registry.Entry{}
		for _, op := range []registry.Op{&registry.Open{Cluster: "c"}, &registry.AdmitSlave{}, &registry.AdmitSlave{}, &registry.MarkGone{ID: "s-1", At: goneAt},
			&registry.ChangeItems{Changes: []registry.ItemChange{{Kind: slaveHolderKind, Key: "s-2", Value: []byte(`{"holder":"a","since":"2026-01-01T00:00:00Z"}`)}}}} {
			entry.Commands = append(entry.Commands, registry.Command{Key: duty.RandomKey(), Op: op})
		}
		for _, result := range state.Apply(entry) {
			require.Nil(t, result.Err)
		}
		require.Equal(t, want, holdersInUse(state.View()).hasSuccessor(state.View(), "s-1", "a"))
		require.False(t, holdersInUse(state.View()).hasSuccessor(state.View(), "s-1", "b"))
	}
}
