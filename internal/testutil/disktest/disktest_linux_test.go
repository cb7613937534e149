//go:build integration

package disktest

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestDisk_LosesWhatWasNotFlushed(t *testing.T) {
	d := New(t)
	require.NoError(t, os.WriteFile(d.Path("file"), []byte("old"), 0o600))
	d.WriteBack(t)
	require.NoError(t, os.WriteFile(d.Path("file"), []byte("new"), 0o600))

	d.CutPower(t)

	content, err := os.ReadFile(d.Path("file"))
	require.NoError(t, err)
	require.Equal(t, "old", string(content))
}

func TestTrace_FindsWhatWasNotFlushed(t *testing.T) {
	Trace(t, func(r *Recorder) {
		after := func(err error, want ...string) {
			t.Helper()
			require.NoError(t, err)
			cache := pageCache{files: map[string]dirt{}}
			cache.apply(r.calls()...)
			require.ElementsMatch(t, want, cache.findings())
		}
		flush := func(name string) error {
			f, err := os.Open(r.Path(name))
			require.NoError(t, err)
			defer f.Close()
			return f.Sync()
		}

		after(os.Mkdir(r.Path("a"), 0o700), "name of a")
		after(os.WriteFile(r.Path("a/f"), []byte("x"), 0o600), "name of a", "name of a/f", "content of a/f")
		after(flush("a"), "name of a", "content of a/f")
		after(flush("."), "content of a/f")
		after(os.Rename(r.Path("a"), r.Path("b")), "name of b", "content of b/f", "early rename to b/f")
		after(flush("b/f"), "name of b", "early rename to b/f")
		r.RequireOrder("create a", "write a/*", "rename a b", "flush b/f")

		require.NoError(t, os.Mkdir(r.Path("c"), 0o700))
		after(flush("."), "early rename to b/f")
		after(unix.Renameat2(unix.AT_FDCWD, r.Path("b"), unix.AT_FDCWD, r.Path("c"), unix.RENAME_EXCHANGE),
			"name of b", "name of c", "early rename to b/f")
	})
}
