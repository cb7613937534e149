package keptprefix

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzPatch(f *testing.F) {
	f.Add([]byte("input"), []byte("old run"), []byte("history"), []byte("new"))
	f.Add([]byte{}, []byte{}, []byte{}, []byte{})
	f.Fuzz(func(t *testing.T, prefix, dropped, kept, added []byte) {
		stored, tail := slices.Concat(prefix, dropped, kept), slices.Concat(added, kept, added)
		patch, condition := Patch(Condition(prefix), tail, []Range{{At: len(added), StoredAt: len(prefix) + len(dropped), Length: len(kept)}})

		value, ok := Apply(stored, patch, condition, len(prefix)+len(tail))
		require.True(t, ok)
		require.Equal(t, string(prefix)+string(tail), string(value))
	})
}

func TestApply_RefusesAllButTheDescribedValue(t *testing.T) {
	const stored = "in-old-history"
	patch, condition := Patch(Condition([]byte("in")), []byte("+history+"), []Range{{At: 1, StoredAt: 7, Length: 7}})
	accepts := func(stored string, patch []byte, limit int) bool {
		_, ok := Apply([]byte(stored), patch, condition, limit)
		return ok
	}

	require.True(t, accepts(stored, patch, 11))
	require.False(t, accepts(stored, patch, 10), "too large")
	require.False(t, accepts("in-old-History", patch, 99), "other bytes")
	require.False(t, accepts("in-old", patch, 99), "a shorter value")
	require.False(t, accepts(stored, slices.Concat(patch, patch), 99), "more than the condition says")
	require.False(t, accepts(stored, append(slices.Repeat([]byte{0xff}, 9), 1, 1, 0), 99), "an offset that overflows")
	for length := range patch {
		require.False(t, accepts(stored, patch[:length], 99), "cut at %d", length)
	}
}

// Every master applies what any framework sends.
func FuzzApply(f *testing.F) {
	patch, condition := Patch(Condition([]byte("in")), []byte("+history+"), []Range{{At: 1, StoredAt: 7, Length: 7}})
	f.Add([]byte("in-old-history"), patch, condition)
	f.Fuzz(func(t *testing.T, stored, patch []byte, condition uint64) {
		const limit = 100
		value, _ := Apply(stored, patch, condition, limit)
		require.LessOrEqual(t, cap(value), limit)
	})
}
