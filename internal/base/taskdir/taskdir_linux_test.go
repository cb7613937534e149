package taskdir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestClosed(t *testing.T) {
	base := testenv.WorkDir(t)
	parent, link := filepath.Join(base, "parent"), filepath.Join(base, "link")
	dir := filepath.Join(parent, "work")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.Symlink(dir, link))
	other, group := os.Geteuid()+1, []int{os.Getegid()}

	require.Empty(t, Closed(dir, os.Geteuid(), nil))
	require.Equal(t, []string{dir, parent}, Closed(dir, other, group))

	require.NoError(t, os.Chmod(dir, 0o711))
	require.NoError(t, os.Chmod(parent, 0o750))
	require.Equal(t, []string{parent}, Closed(link, other, nil))
	require.Empty(t, Closed(link, other, group))
}
