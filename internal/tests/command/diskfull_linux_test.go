//go:build integration

package command

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

// fillDisk uses up the disk of path.
func fillDisk(t *testing.T, path string) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	require.NoError(t, err)
	defer f.Close()
	for block := make([]byte, 1<<20); err == nil; {
		_, err = f.Write(block)
	}
	require.ErrorIs(t, err, syscall.ENOSPC)
}

func TestSlaveOnAFullDisk(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	disk := openFolder(t)
	require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=100m,mode=0755"))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
	c := startOneMaster(t)
	c.workDir = filepath.Join(disk, "work")
	s := c.start("first")
	run := func(line string) []string {
		return c.args("run", "--cpus", "0.1", "--mem", "64", "--disk", "40", "--", "sh", "-c", line)
	}
	for i := range 6 {
		_, errs, code := runMeros(t, run("head -c 25000000 /dev/zero > f")...)
		require.Zero(t, code, "task %d: %s", i, errs)
	}
	require.Contains(t, s.said(), "deleted sandboxes of ended tasks early")

	// Something else fills the disk. The slave restarts on it and still reports an exit status.
	release := filepath.Join(openFolder(t), "release")
	task := background(t, run(fmt.Sprintf("echo up; while [ ! -e %s ]; do sleep 0.05; done; exit 5", release))...)
	testenv.Eventually(t, "the task runs", func() bool { return task.stdout.String() == "up\n" })
	filler := filepath.Join(disk, "filler")
	testenv.Eventually(t, "only the running task's sandbox is left", func() bool {
		fillDisk(t, filler)
		left, _ := filepath.Glob(filepath.Join(c.workDir, "slaves/*/frameworks/*/tasks/*"))
		return len(left) == 1
	})
	s.kill()
	fillDisk(t, filler)
	s = c.start("second", "--min-free-disk", "0") // or it would be unfit, and get no launch
	fillDisk(t, filler)
	require.NoError(t, os.WriteFile(release, nil, 0o600))
	require.Equal(t, 5, task.wait(), task.stderr.String())

	// A launch that is larger than the journal's reserve waits for room.
	fillDisk(t, filler)
	args := c.args("run", "--cpus", "0.1", "--mem", "64")
	for i := range 6 {
		args = append(args, "--env", fmt.Sprintf("V%d=%s", i, strings.Repeat("x", 100_000)))
	}
	args = append(args, "--", "true")
	large := []*backgroundRun{background(t, args...), background(t, args...)}
	testenv.Eventually(t, "the journal waits", func() bool { return strings.Contains(s.said(), "disk is full") })
	require.NoError(t, os.Remove(filler))
	for _, p := range large {
		p.wait() // one may have failed before there was room
	}
	_, errs, code := runMeros(t, run("true")...)
	require.Zero(t, code, errs)
	s.signal(syscall.SIGTERM)
	require.Zero(t, s.exit())
	_, err := slave.Verify(c.workDir)
	require.NoError(t, err)
}
