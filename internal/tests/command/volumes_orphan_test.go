//go:build integration

package command

import (
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Marathon loses its store to a short failover timeout. Both databases then wait beside their data:
// one adopts them, and the other starts empty once they are deleted.
func TestVolumes_OrphansAreAdoptedOrDeleted(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	dir, addresses := folder(t), reservePorts(t, 3)
	require.NoError(t, os.Chmod(dir, 0o755))
	master := []string{"--master", addresses[0]}
	dev := startNode(t, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1],
		"--resources", "cpus:1;mem:256;disk:256;ports:[31000-31009]", "--work-dir", dir+"/work", "--marathon", "none", "--chronos", "none")
	serve := append([]string{"marathon", "--http", addresses[2]}, master...)
	await := func(pattern string, args ...string) (match string) {
		t.Helper()
		testenv.Eventually(t, args[0]+" succeeds with "+pattern, func() bool {
			out, errs, code := runMeros(t, append(args, master...)...)
			match = regexp.MustCompile(pattern).FindString(out + errs)
			return code == 0 && match != ""
		})
		return match
	}
	apply := func(name string) {
		file := filepath.Join(dir, name+".json")
		require.NoError(t, os.WriteFile(file, []byte(`{"id": "/`+name+`", "cmd": "printf x >>data/starts; exec sleep 120", "cpus": 0.1, "mem": 32,
			"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 8}}]}}`), 0o600))
		await(name, "apply", "-f", file, "--detach")
	}
	awaitStarts := func(name, want string) {
		testenv.Eventually(t, name+" has one volume with "+want, func() bool {
			files, _ := filepath.Glob(dir + "/work/*/volumes/roles/*/" + name + ".*/starts")
			if len(files) != 1 {
				return false
			}
			starts, _ := os.ReadFile(files[0])
			return string(starts) == want
		})
	}
	first := startNode(t, dir, "first", append(serve, "--failover-timeout", "1s")...)
	for _, name := range []string{"kept", "dropped"} {
		apply(name)
		awaitStarts(name, "x")
	}
	first.signal(syscall.SIGKILL)
	await("was removed with its tasks", "status")

	startNode(t, dir, "second", serve...)
	await(`dropped\..* orphaned\s+kept\..* orphaned`, "volumes")
	await(".", "status", "--check")
	apply("kept")
	apply("dropped")
	kept := await(`kept\.\S+\.0`, "status")
	dropped := await(`dropped\.\S+\.0`, "status")
	_, _, code := runMeros(t, append([]string{"status", "--check"}, master...)...)
	require.NotZero(t, code)

	await("has adopted", "volumes", "adopt", kept)
	await("deleted", "volumes", "delete", dropped)
	awaitStarts("kept", "xx")
	await(`/dropped .* in-use`, "volumes")
	awaitStarts("dropped", "x")
	await(".", "status", "--check")
	await(".", "apps", "delete", "/kept")
	await(".", "apps", "delete", "/dropped")
	await(`Tasks: +none`, "status")
	dev.signal(syscall.SIGTERM)
	require.Zero(t, dev.exit())
}
