//go:build integration

package slurm

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestSrun_OutsideAJobFormsNoWorldsOfOneRank(t *testing.T) {
	testenv.Programs(t, "cc", "ldd", "mpirun.openmpi")
	startFake(t)
	program := filepath.Join(t.TempDir(), "world")
	out, err := exec.Command("cc", "-w", "-o", program, "-DOPEN_MPI", "../../tests/slurm/testdata/world.c", "-l:libmpi.so.40").CombinedOutput()
	require.NoError(t, err, "%s", out)

	_, status, messages := runWith("", "srun -n2 "+program)
	assert.NotZero(t, status)
	assert.Contains(t, messages, "meros run --mpi")
	for _, options := range []string{"-n1", "-n2 --mpi=none"} {
		_, status, messages = runWith("", "srun "+options+" "+program)
		assert.Zero(t, status, messages)
	}

	// Behind a wrapper, only the guard stops it.
	v := variables{"PATH": "/usr/bin:/bin", "OMPI_MCA_btl": "self", "OMPI_MCA_oob_tcp_if_include": "lo"}
	(&call{args: []string{"wrapper"}}).guardMPI(v, 2)
	assert.NotContains(t, v.outputOf(program), "rank 0 of 1")
}
