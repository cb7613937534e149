//go:build unix

package osfile

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTighten(t *testing.T) {
	for before, want := range map[fs.FileMode]fs.FileMode{
		0o771 | fs.ModeSetgid: 0o711,
		0o770:                 0o710,
		0o775:                 0o755,
		0o750:                 0o750,
		0o777 | fs.ModeSticky: 0o777 | fs.ModeSticky,
	} {
		dir := t.TempDir()
		require.NoError(t, os.Chmod(dir, before))
		link := filepath.Join(t.TempDir(), "link")
		require.NoError(t, os.Symlink(dir, link))
		Tighten(link, 0o700) // has no effect
		Tighten(dir, 0o711)
		info, err := os.Stat(dir)
		require.NoError(t, err)
		require.Equal(t, want|fs.ModeDir, info.Mode())
	}
}
