//go:build integration

package command

import (
	"context"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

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

			// The advice works as printed. With meros dev it comes for the master and the slave in turn.
			for refusals := 1; ; refusals++ {
				_, advice, _ := strings.Cut(lastLine(string(out)), "from now on, run: ")
				require.NotEmpty(t, advice, string(out))
				require.NoError(t, exec.Command("sh", "-c", advice).Run(), advice)

				n := startNode(t, dir, fmt.Sprint("again-", refusals), args...)
				if comesUp(t, n, ports[0]) {
					break
				}
				out = []byte(n.said())
				require.Less(t, refusals, len(rewritten), string(out))
			}
		})
	}
}

// comesUp waits until the node answers a probe or exits, and then kills it.
func comesUp(t *testing.T, n *node, address string) (answers bool) {
	defer n.kill()
	prober := http.Client{Timeout: time.Second}
	testenv.Eventually(t, "the node answers or exits", func() bool {
		response, err := prober.Get("http://" + address + "/health")
		answers = err == nil && response.Body.Close() == nil
		return answers || !n.process.Running()
	})
	return answers
}

// A container's bind mount often belongs to a user of the host.
func TestInit_LeavesRootsMasterToRoot(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	dir, address := folder(t), reservePorts(t, 1)[0]
	work := filepath.Join(dir, "work")
	require.NoError(t, os.Mkdir(work, 0o700))
	require.NoError(t, os.Chown(work, 1, 1))
	args := []string{"master", "--work-dir", work, "--listen", address}
	first := startNode(t, dir, "first", args...)
	testenv.Eventually(t, "the master has run", func() bool {
		_, err := os.Stat(filepath.Join(work, "guard"))
		return err == nil
	})
	first.kill()

	_, errs, code := meros(t, "init", "--work-dir", work, "--advertise", address)
	require.Zero(t, code, errs)

	secured := startNode(t, dir, "secured", args...)
	require.True(t, comesUp(t, secured, address), secured.said())
}
