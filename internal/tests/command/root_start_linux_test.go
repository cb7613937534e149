//go:build integration

package command

import (
	"context"
	"crypto/tls"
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
	for node, written := range map[string][]string{"master": {"guard"}, "slave": {"meta/journal", "run"}, "dev": {"slave/meta/journal", "slave/run", "master/identity"}} {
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
					return !slices.ContainsFunc(written, func(name string) bool {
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

			_, advice, _ := strings.Cut(lastLine(string(out)), "from now on, run: ")
			require.NoError(t, exec.Command("sh", "-c", advice).Run(), advice)
			requireStart(t, startNode(t, dir, "again", args...), "http://"+ports[0])
		})
	}
}

// requireStart fails unless the node answers a probe, and then kills it.
func requireStart(t *testing.T, n *node, url string) {
	defer n.kill()
	prober := http.Client{Timeout: time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	testenv.Eventually(t, "the node answers or exits", func() bool {
		response, err := prober.Get(url + "/health")
		return err == nil && response.Body.Close() == nil || !n.process.Running()
	})
	require.True(t, n.process.Running(), n.said())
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

	_, errs, code := runMeros(t, "init", "--work-dir", work, "--advertise", address)
	require.Zero(t, code, errs)

	requireStart(t, startNode(t, dir, "secured", args...), "https://"+address)
}
