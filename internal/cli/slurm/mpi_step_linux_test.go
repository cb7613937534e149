package slurm

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRankCommand_GivesARankItsGPUsAndArguments(t *testing.T) {
	s := &step{call: &call{args: []string{"sh", "-c", `echo "$SLURM_PROCID $SLURM_NODEID $SLURM_NTASKS [$CUDA_VISIBLE_DEVICES] $0"`, "it's : -n"}}}
	for gpus, want := range map[int]string{allGPUs: "4,5,6", noGPUs: "", 1: "5", 2: "6,4"} {
		cmd := exec.Command("/bin/sh", "-c", s.rankCommand(variables{"SLURM_NTASKS": "4"}, []int{2, 2}, gpus))
		cmd.Env = []string{"PATH=/usr/bin:/bin", "PMI_RANK=3", "MPI_LOCALRANKID=1", "SLURM_NTASKS=2", "CUDA_VISIBLE_DEVICES=4,5,6"}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		assert.Equal(t, "3 1 4 ["+want+"] it's : -n\n", string(out), gpus)
	}
}

func TestRankCommand_FindsAProgramInTheWorkingDirectory(t *testing.T) {
	s := &step{call: &call{args: []string{"it's mine", "hello"}}}
	cmd := exec.Command("/bin/sh", "-c", s.rankCommand(variables{}, []int{2}, allGPUs))
	cmd.Dir, cmd.Env = t.TempDir(), []string{"PATH=/usr/bin:/bin", "PMI_RANK=0"}
	require.NoError(t, os.Symlink("/bin/echo", filepath.Join(cmd.Dir, s.args[0])))

	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Equal(t, "hello\n", string(out))
}
