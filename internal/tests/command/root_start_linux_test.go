//go:build integration

package command

import (
	"context"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestRoot_RefusesAnotherUsersWorkDir(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	for node, rewritten := range map[string][]string{"master": {"guard"}, "slave": {"meta/journal"}, "dev": {"slave/meta/journal", "master/identity"}} {
		t.Run(node, func(t *testing.T) {
			t.Parallel()
			const owner = 1
			dir, ports := folder(t), reservePorts(t, 2)
			work := filepath.Join(dir, "work")
			args := append([]string{node, "--work-dir", work, "--listen", ports[0]},
				map[string][]string{"slave": {"--master", ports[1]}, "dev": {"--slave-listen", ports[1]}}[node]...)
			startOnce := func(name string) {
				n := startNode(t, dir, name, args...)
				defer n.kill()
				testenv.Eventually(t, "the node has written its files", func() bool {
					return !slices.ContainsFunc(rewritten, func(name string) bool {
						_, err := os.Stat(filepath.Join(work, name))
						return err != nil
					})
				})
			}
			each := func(do func(path string, info fs.FileInfo) error) {
				require.NoError(t, filepath.Walk(work, func(path string, info fs.FileInfo, _ error) error { return do(path, info) }))
			}

			require.NoError(t, os.Mkdir(work, 0o711))
			require.NoError(t, os.Chown(work, owner, owner))
			startOnce("first") // the directory's owner does not count

			each(func(path string, _ fs.FileInfo) error { return os.Lchown(path, owner, owner) })
			ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
			defer cancel()
			out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
			require.Error(t, err)
			require.Contains(t, string(out), "belongs to user 1")
			each(func(path string, info fs.FileInfo) error {
				require.EqualValues(t, owner, info.Sys().(*syscall.Stat_t).Uid, path)
				return nil
			})

			// Root has run the node since the user did.
			for _, name := range rewritten {
				require.NoError(t, os.Chown(filepath.Join(work, name), 0, 0))
			}
			n := startNode(t, dir, "again", args...)
			defer n.kill()
			testenv.Eventually(t, "the node listens", func() bool {
				conn, err := net.Dial("tcp", ports[0])
				return err == nil && conn.Close() == nil
			})
		})
	}
}
