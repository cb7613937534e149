//go:build integration

package slurm

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const apptainerBin = "/var/cache/meros/apptainer/bin" // from .ci/install

// pinnedCases state their output, because Meros differs on purpose or Slurm cannot always show it. An
// empty output of Slurm means that the case is for Meros alone.
var pinnedCases = []struct {
	name, script string
	meros, slurm string
	limitsMemory bool
}{
	{name: "srun-of-mpi-without-pmi", script: `use_open_mpi_5
		submit -N2 -n2 -o out --wrap 'srun env ~/sum'
		final_state
		srun -n2 env ~/sum >wrapped 2>&1 || true
		srun -n2 ~/sum >alone 2>&1 || true
		grep -o -m1 -E 'use "mpirun"|meros run --mpi|0 of 1' out wrapped alone`,
		meros: "FAILED\nout:use \"mpirun\"\nwrapped:use \"mpirun\"\nalone:meros run --mpi\n",
		slurm: "COMPLETED\nout:0 of 1\nwrapped:0 of 1\nalone:0 of 1\n"},
	{name: "out-of-memory", limitsMemory: true,
		script: `submit --mem 100 -o out -e err --wrap "$overflow"
		final_state
		cat out`,
		meros: "OUT_OF_MEMORY\nstatus 137\n",
		slurm: "OUT_OF_MEMORY\nstatus 137\n"},
	{name: "out-of-memory-on-second-node", limitsMemory: true,
		script: `submit -w s1,s2 --mem 100 -o out -e err --wrap "srun -N1 -n1 -w s2 sh -c '$overflow'; srun hostname | sort"
		final_state
		cat out`,
		meros: "OUT_OF_MEMORY\nstatus 137\ns1\ns2\n",
		slurm: "COMPLETED\nstatus 137\ns1\ns2\n"},
	{name: "out-of-memory-fails-the-script", limitsMemory: true,
		script: `submit -w s1,s2 --mem 100 --wrap "srun -N1 -n1 -w s2 $allocate"
		final_state`,
		meros: "OUT_OF_MEMORY\n",
		slurm: "FAILED\n"},
	{name: "requeue-after-out-of-memory", // Slurm would wait two minutes before the second attempt
		script: `submit -N2 --mem 100 --wrap "[ -e survived ] || { srun $allocate; touch survived; sleep 600; }"
		await test -e survived
		scontrol requeue $id
		reaches COMPLETED
		sacct -n -P -j $id -o state,restarts`,
		meros: "COMPLETED|1\n"},
	{name: "logs-of-an-array", script: `submit -N2 -a 1-2 --wrap true
		reaches COMPLETED
		echo "members: $(meros logs $id | grep -c 'the output goes to')"`,
		meros: "members: 2\n"},
}

// TestTwoNodes_MatchSlurm is TestCommands_MatchSlurm for the cases that need GPUs or a second node.
func TestTwoNodes_MatchSlurm(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "slurmd", "cc", "/var/cache/meros/openmpi5/bin/mpirun", apptainerBin+"/apptainer")
	t.Parallel()
	var slurm, meros *slurmcluster.Cluster
	var slurmErr, merosErr error
	flags := []string{"--task-devices", "/dev/fuse", "--task-locked-mem", "4",
		"--allow-task-calls", "unshare,clone,setns,mount,umount2,pivot_root,chroot"}
	theirs, ours := harness.New(t), harness.New(t)
	together(
		func() { slurm, slurmErr = slurmcluster.StartSlurmWithGPUs(t.Context(), theirs) },
		func() { meros, merosErr = slurmcluster.StartMerosWithGPUs(t.Context(), ours, flags...) })
	require.NoError(t, slurmErr)
	require.NoError(t, merosErr)
	for _, c := range []*slurmcluster.Cluster{slurm, meros} {
		const source = "../command/testdata/mpi/sum.c"
		out, err := exec.Command("cc", "-w", "-o", filepath.Join(c.Home(), "sum"), source, "-l:libmpi.so.40").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}

	common, _ := readCases(t, "testdata/cases.sh")
	functions, cases := readCases(t, "testdata/two_nodes.sh")
	exclusive, err := os.ReadFile("testdata/exclusive.sh")
	require.NoError(t, err)
	t.Run("WholeNodes", func(t *testing.T) { // before the other cases, which would never leave a node empty
		compareCases(t, slurm, meros, common+functions, []string{"exclusive\n" + string(exclusive)})
	})
	compareCases(t, slurm, meros, common+functions, cases)
	for _, c := range pinnedCases {
		check := func(t *testing.T, cluster *slurmcluster.Cluster, want string) {
			t.Parallel()
			got, err := runCase(t.Context(), cluster, c.name, common+functions+c.script)
			assert.NoError(t, err)
			assert.Equal(t, want, got)
		}
		t.Run(c.name+"-on-meros", func(t *testing.T) { check(t, meros, c.meros) })
		if c.slurm == "" {
			continue
		}
		t.Run(c.name+"-on-slurm", func(t *testing.T) {
			if c.limitsMemory && !slurmcluster.SlurmLimitsMemory() {
				t.Skip("with cgroup v2, Slurm would change cgroups that belong to the host")
			}
			check(t, slurm, c.slurm)
		})
	}
}
