package task_test

import (
	"log/slog"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Such a launcher sends all launches of a grant at once, and closes its connection beyond 64 MiB.
func TestBurst_LauncherOfRelease4(t *testing.T) {
	testenv.Programs(t, "git", "tar")
	dir := t.TempDir()
	// The flags are those of .ci/run, to share its cache.
	const build = `git -C ../.. archive 73b7c82e | tar -x -C "$1" && cp -r testdata/burst "$1/cmd" && cd "$1" &&
		go build -trimpath -gcflags=all=-dwarf=false -ldflags=-w ./cmd/burst`
	out, err := exec.CommandContext(t.Context(), "sh", "-c", build, "sh", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)

	var disconnects disconnectCounter
	c := clustertest.Start(t, clustertest.Config{Logger: slog.New(slog.NewTextHandler(&disconnects, nil))})
	out, err = exec.CommandContext(deadline(t), filepath.Join(dir, "burst"), c.Masters()...).CombinedOutput()
	assert.NoError(t, err, "%s", out)
	testenv.Eventually(t, "the master has seen the exit", func() bool { return disconnects.Load() > 0 })
	require.EqualValues(t, 1, disconnects.Load())
}
