package work

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestATerminalIsLeftByItsKeys(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		typed string
		rest  string
		left  bool
	}{{"abc", "abc", false}, {"a\x10\x11b", "", true}, {"\x10a", "\x10a", false}, {"\x10\x10\x11", "", true}, {"\x11", "\x11", false}} {
		rest, half, left := leaves([]byte(c.typed), false)
		require.Equal(t, c.left, left, "%q", c.typed)
		require.False(t, half)
		if !left {
			require.Equal(t, c.rest, string(rest))
		}
	}
	rest, half, left := leaves([]byte("a\x10"), false)
	require.Equal(t, "a", string(rest))
	require.True(t, half && !left)
	_, _, left = leaves([]byte("\x11"), half)
	require.True(t, left)
}
