//go:build integration

package command

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// openMPI5 is where .ci/install puts that release. Debian has 4.1.
const openMPI5 = "/var/cache/meros/openmpi5"

// Two slaves with their default isolators, each in a network namespace, have room for two ranks each.
func TestMPI_AcrossTwoHosts(t *testing.T) {
	testenv.Integration(t)
	testenv.Programs(t, "mpirun", openMPI5+"/bin/mpirun", "cc")
	if missing := netns.Missing(); missing != "" {
		testenv.Require(t, errors.New(missing))
	}
	t.Parallel()
	program := filepath.Join(openFolder(t), "sum")
	out, err := exec.Command("cc", "-w", "-o", program, "testdata/mpi/sum.c", "-l:libmpi.so.40").CombinedOutput()
	require.NoError(t, err, "%s", out)

	const master = "10.78.0.254:5050"
	hosts := map[string]string{"a": "10.78.0.1", "b": "10.78.0.2"}
	network, err := netns.New(fmt.Sprintf("mpi%d-", os.Getpid()), "10.78.0.254", hosts)
	t.Cleanup(func() { require.NoError(t, network.Close()) })
	require.NoError(t, err)
	require.NoError(t, netns.Tool("", "ip", "-n", string(network.Bridge), "link", "set", "lo", "up"))
	in := func(space netns.Space, start func()) {
		require.NoError(t, space.Do(func() error { start(); return nil }))
	}
	dir := folder(t)
	in(network.Bridge, func() {
		// The master is patient, so a slave that stalls ends no job, and the ranks notice a dead host first.
		startNode(t, dir, "master", "master", "--insecure", "--listen", master, "--work-dir", filepath.Join(dir, "master"), "--max-missed-pings", "100")
	})
	for name, ip := range hosts {
		// Both have a bridge with the same address, as hosts with Docker do.
		for _, step := range []string{"link add docker0 type bridge", "addr add 172.17.0.1/16 dev docker0", "link set docker0 up"} {
			require.NoError(t, netns.Tool("", "ip", append([]string{"-n", string(network.Node(name))}, strings.Fields(step)...)...))
		}
		in(network.Node(name), func() {
			startNode(t, dir, name, "slave", "--insecure", "--listen", ip+":5051", "--master", master, "--hostname", name,
				"--work-dir", filepath.Join(dir, name), "--resources", "cpus:2;mem:1G")
		})
	}
	client := func(t *testing.T, command string, args ...string) (p *backgroundRun) {
		in(network.Bridge, func() {
			p = background(t, slices.Concat([]string{command, "--insecure", "--master", master}, args)...)
		})
		return p
	}
	start := func(t *testing.T, args ...string) *backgroundRun {
		return client(t, "run", append([]string{"--mpi", "--count", "4"}, args...)...)
	}
	sums := []string{"0 of 4, sum 6", "1 of 4, sum 6", "2 of 4, sum 6", "3 of 4, sum 6"}
	lines := func(p *backgroundRun) []string {
		return slices.Sorted(slices.Values(strings.Split(strings.TrimSpace(p.stdout.String()), "\n")))
	}

	for version, env := range map[string][]string{
		"4": nil,
		"5": {"-e", "PATH=" + openMPI5 + "/bin:/usr/bin:/bin", "-e", "LD_LIBRARY_PATH=" + openMPI5 + "/lib"},
	} {
		t.Run("OpenMPI"+version+"/Ranks", func(t *testing.T) {
			// Each rank is in its own task, has no key and no variable that was meant for its daemon, and
			// gets arguments that mpirun would take for its own.
			script := `[ "$OMPI_COMM_WORLD_RANK,$PWD,$MEROS_GROUP_KEY$SLURM_JOBID$SLURMD_NODENAME,$SLURM_NODEID,$*" = ` +
				`"$MEROS_RANK,$MESOS_SANDBOX,,mine,: --mca it's" ] && exec ` + program
			p := client(t, "submit", slices.Concat(env, []string{"-e", "SLURM_NODEID=mine", "--id", "sums" + version, "--wait",
				"--mpi", "--count", "4", "--", "sh", "-c", script, "sh", ":", "--mca", "it's"})...)
			status := p.wait()
			p = client(t, "logs", "sums"+version+"-0")
			require.Zero(t, p.wait())
			require.Equal(t, sums, lines(p))
			require.Zero(t, status)
		})
		t.Run("OpenMPI"+version+"/OneRank", func(t *testing.T) { // its only address is loopback
			p := client(t, "run", slices.Concat(env, []string{"--mpi", "--", program})...)
			require.Zero(t, p.wait(), p.stderr.String())
			require.Equal(t, []string{"0 of 1, sum 0"}, lines(p))
		})
		t.Run("OpenMPI"+version+"/FailingRank", func(t *testing.T) {
			trigger := program + "-fail" + version
			p := start(t, slices.Concat(env, []string{"--", program, "fail", trigger})...)
			// A rank that is still in an exchange with rank 2 would abort, and might be the first to end.
			testenv.Eventually(t, "the ranks have their sums", func() bool { return slices.Equal(sums, lines(p)) })
			require.NoError(t, os.WriteFile(trigger, nil, 0o644))
			require.Equal(t, 7, p.wait(), p.stderr.String())
			require.Regexp(t, `meros: MPI: rank 2 on [ab] exited with status 7\n`, p.stderr.String())
			require.Contains(t, p.stderr.String(), "the MPI job has failed: exited with status 7")
		})
	}
	t.Run("MissingProgram", func(t *testing.T) {
		p := start(t, "-e", "PATH=/nowhere", "--", program)
		require.Equal(t, 127, p.wait())
		require.Regexp(t, `rank \d on [ab] has no mpirun in PATH /nowhere: install Open MPI`, p.stderr.String())
	})
	t.Run("DeadHost", func(t *testing.T) {
		p := start(t, "-e", "MEROS_MPI_TIMEOUT=4s", "--", program, "stay")
		testenv.Eventually(t, "the ranks run", func() bool { return slices.Equal(sums, lines(p)) })
		// A port that is only taken out of the bridge may still pass b's statuses to the master.
		require.NoError(t, netns.Tool("", "ip", "-n", string(network.Bridge), "link", "set", "to-b", "down"))
		require.Equal(t, 1, p.wait())
		require.Regexp(t, `lost rank \d on b: its host has not answered for 4s; the job ends`, p.stderr.String())
		require.Regexp(t, `no answer from (a, )?b`, p.stderr.String()) // a too, if it stalls
	})
	for pid := range harness.ProcessesOf(dir) { // the slave that was cut off cannot hear of the end
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}
