//go:build integration

package slurm

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/slurmcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

const apptainerBin = "/var/cache/meros/apptainer/bin" // from .ci/install

// merosCases have no oracle: the test's Slurm confines nothing, and gives each rank a world of its own.
var merosCases = []struct{ name, script, want string }{
	{"srun-advises-mpirun", `use_open_mpi_5
		submit -N2 -n2 -o out --wrap 'srun ~/sum'
		reaches FAILED
		grep -o -m1 'use "mpirun"' out
		srun -n2 ~/sum >alone 2>&1 || grep -o -m1 'use "mpirun"' alone
		run -n2 --wrap 'srun -n1 ~/sum; srun --mpi=none ~/sum' | grep -c '0 of 1' | sed 's/^/independent: /'`,
		"use \"mpirun\"\nuse \"mpirun\"\nindependent: 3\n"},
	{"out-of-memory", `submit --mem 100 -o out -e err --wrap 'tail /dev/zero; status=$?; sleep 2; echo status $status'
		reaches OUT_OF_MEMORY
		cat out`,
		"status 137\n"},
	{"requeue-after-out-of-memory", `submit --mem 100 --wrap '[ -e survived ] || { tail /dev/zero; touch survived; sleep 600; }'
		await test -e survived
		scontrol requeue $id
		reaches COMPLETED
		sacct -n -P -j $id -o state,restarts`,
		"COMPLETED|1\n"},
	{"devices", `open='if (: <>/dev/fuse) 2>/dev/null; then echo opened; else echo denied; fi'
		run -w s1 --wrap "$open"
		run -w s2 --wrap "$open"'; echo locks $(ulimit -l)'`,
		"denied\nopened\nlocks 4096\n"},
	{"apptainer-and-fuse", `PATH=$PATH:` + apptainerBin + `
		mkdir -p mounted root/{dev,etc,home,proc,sys,tmp,var/tmp}
		for file in /bin/cat $(ldd /bin/cat | grep -o '/[^ ]*'); do install -D $file root$file; done
		echo inside >root/mark
		mksquashfs root image -processors 1 >/dev/null
		run -w s2 -e err --wrap 'apptainer exec image /bin/cat /mark
			unshare -rm sh -c "squashfuse image mounted && cat mounted/mark"; true'`,
		"inside\ninside\n"},
	{"logs-of-an-array", `submit -N2 -a 1-2 --wrap true
		reaches COMPLETED
		echo "members: $(meros logs $id | grep -c 'the output goes to')"`,
		"members: 2\n"},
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
	together(
		func() { slurm, slurmErr = slurmcluster.StartSlurmWithGPUs(t.Context()) },
		func() { meros, merosErr = slurmcluster.StartMerosWithGPUs(t.Context(), flags...) })
	closeAtEnd(t, slurm)
	closeAtEnd(t, meros)
	require.NoError(t, slurmErr)
	require.NoError(t, merosErr)
	for _, c := range []*slurmcluster.Cluster{slurm, meros} {
		const source = "../../../cmd/meros/testdata/mpi/sum.c"
		out, err := exec.Command("cc", "-w", "-o", filepath.Join(c.Home(), "sum"), source, "-l:libmpi.so.40").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}

	common, _ := readCases(t, "testdata/cases.sh")
	functions, cases := readCases(t, "testdata/two_nodes.sh")
	compareCases(t, slurm, meros, common+functions, cases)
	for _, c := range merosCases {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			got, err := runCase(t.Context(), meros, c.name, common+functions+c.script)
			assert.NoError(t, err)
			assert.Equal(t, c.want, got)
		})
	}
}
