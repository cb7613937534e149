package gctune

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPercent(t *testing.T) {
	require.Equal(t, 100, percent(0, 0), "before the first collection")
	require.Equal(t, 100, percent(60<<20, 0), "a small heap")
	require.Equal(t, 100, percent(4<<30, 2<<30), "a large cluster")
	require.Equal(t, 20, percent(500<<20, 18<<20), "a store of large values")
	require.Equal(t, 15, percent(4<<30, 0))
}
