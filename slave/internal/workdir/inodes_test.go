package workdir

import (
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestDiskUsage_CountsInodes(t *testing.T) {
	st := unix.Statfs_t{Blocks: 1000, Bfree: 900, Bavail: 900}
	require.InDelta(t, 0.1, usedShare(&st), 1e-9)
	require.False(t, lacksInodes(&st), "a file system without a limit")

	st.Files, st.Ffree = 100_000, 8000
	require.InDelta(t, 0.92, usedShare(&st), 1e-9)
	require.False(t, lacksInodes(&st))
	st.Ffree = 4000
	require.True(t, lacksInodes(&st))
}
