//go:build integration

package command

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/pool/local"
)

// An empty pool, whose type names no disk, serves jobs with files, disk and Slurm's shapes.
func TestPool_ServesFilesAndSbatch(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, at, bin := folder(t), reservePorts(t, 1), t.TempDir()
	machines := local.Provider{Dir: filepath.Join(dir, "pool"), Command: []string{binary}}
	t.Cleanup(func() { require.NoError(t, machines.DeleteAll(context.Background())) })
	startNode(t, dir, "master", "master", "--listen", at[0], "--work-dir", filepath.Join(dir, "master"), "--pool-local", machines.Dir)
	u := fileUser{newUser(t), t.TempDir()}
	u.env = append(u.env, "MEROS_MASTER="+at[0], "PATH="+bin+":"+os.Getenv("PATH"))
	u.must("slurm", "install", bin)
	setPool := func(most string) error {
		_, err := u.try("pool", "set", writeTempFile(t, `{"name": "p", "provider": "local", "max": `+most+`, "idle_time": "1h",
			"types": [{"name": "s", "resources": "cpus:2;mem:4096", "price": 1, "attributes": "partition:cloud"}]}`))
		return err
	}
	testenv.Eventually(t, "the pool is set", func() bool { return setPool("2") == nil })
	shape := func(options string) string { return u.sh(true, "sbatch --test-only --wrap true "+options) }

	require.Equal(t, "cloud 2 idle~\n", u.sh(true, "sinfo -h -o '%R %D %t'"))
	require.Contains(t, shape("--exclusive"), "2 processors on 1 nodes")
	require.Contains(t, shape("-n 4 --mem-per-cpu 100"), "4 processors on 2 nodes")

	startNode(t, dir, "head", "slave", "--master", at[0], "--listen", "127.0.0.1:0", "--work-dir", filepath.Join(dir, "head"),
		"--resources", "cpus:1;mem:8000", "--attributes", "partition:head", "--hostname", "head", "--isolation", "process")
	u.awaitPrinted(t, "head", "slaves")
	require.Contains(t, shape("-p cloud"), "1 processors on 1 nodes")
	require.Contains(t, shape("-c 2"), "2 processors on 1 nodes")

	u.must("submit", "--wait", "--cpus", "2", "--disk", "100", "--out", "o", "--", "touch", "o")
	for _, options := range []string{"-n 4 --mem-per-cpu 100", "--exclusive", "-p cloud", "-c 2"} {
		u.sh(true, "timeout 60 sbatch -W -D / -o /dev/null --wrap true "+options)
	}

	u.must("submit", "--id", "bridged", "--network", "bridge", "--", "true")
	u.awaitPrinted(t, "with a bridge", "batch", "show", "bridged")
	require.NoError(t, setPool("0"))
	u.awaitPrinted(t, noMachines, "pool", "--json")
}

// Jobs are shaped for a pool's types whatever its limits are, and only fit within those.
func TestPool_LimitsShapeJobs(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, at, bin := folder(t), reservePorts(t, 1), t.TempDir()
	startNode(t, dir, "master", "master", "--listen", at[0], "--work-dir", filepath.Join(dir, "master"), "--pool-local", filepath.Join(dir, "pool"))
	u := fileUser{newUser(t), t.TempDir()}
	u.env = append(u.env, "MEROS_MASTER="+at[0], "PATH="+bin+":"+os.Getenv("PATH"))
	u.must("slurm", "install", bin)
	file := func(limits string) string {
		return writeTempFile(t, `{name: p, provider: local, `+limits+`, types: [
  {name: s, resources: "cpus:2;mem:1024", price: 0.5}, {name: l, resources: "cpus:8;mem:8192", price: 2}]}`)
	}
	u.awaitPrinted(t, "pool p set", "pool", "set", file("max: 3, max_cost_per_hour: 3"))
	u.sh(true, "sbatch --test-only --wrap true -N 3")
	require.Contains(t, u.sh(false, "sbatch --test-only --wrap true -N 4"), "could not hold")
	require.Equal(t, "4\n", u.sh(true, "scontrol show nodes | grep -c NodeName"))
	require.Contains(t, u.sh(true, binary+" pool set "+file("max: 3")), "lifts the limit of 3")

	u.must("pool", "set", file("max: 0"))
	require.Equal(t, "2 drain~\n", u.sh(true, "sinfo -h -o '%D %t'"))
	require.Contains(t, u.sh(true, "sbatch --wrap true -n 12"), "could not hold")
	require.Equal(t, "2\n", u.sh(true, "squeue -h -o %D"))
	u.sh(true, "sbatch --wrap true --exclusive -N 2")
}
