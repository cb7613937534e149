package slurm

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestCPULimit_HoldsOnEachNode(t *testing.T) {
	_, s := shapeOf(t, sbatchOptions, "-N2 -n3 --cpu-limit 2.5")
	l, err := s.arrange(testSlaves())
	require.NoError(t, err)
	require.Len(t, l.members, 2)
	for _, member := range l.members {
		assert.Equal(t, []offer.Limit{{Name: "cpus", Amount: 2500}}, member.Task.Limits)
	}

	_, s = shapeOf(t, sbatchOptions, "-p gpu --exclusive --cpu-limit 4")
	_, err = s.arrange(testSlaves())
	assert.ErrorContains(t, err, `--cpu-limit "4": must be at least the job's 8 cpus on a node`)
}

func TestCPULimit_Sbatch(t *testing.T) {
	f := startFake(t)
	task, _ := f.submit(t, "", emptyScript)
	assert.Empty(t, task.Task.Limits)
	task, _ = f.submit(t, "", emptyScript+"#SBATCH --cpu-limit=UNLIMITED\n")
	assert.Equal(t, []offer.Limit{{Name: "cpus", Amount: offer.NoLimit}}, task.Task.Limits)
	t.Setenv("SBATCH_CPU_LIMIT", "3")
	task, _ = f.submit(t, "", emptyScript)
	assert.Equal(t, []offer.Limit{{Name: "cpus", Amount: 3000}}, task.Task.Limits)

	for _, bad := range []string{"0", "-1", "0.5", "many", "10001"} {
		_, status, messages := runWith(emptyScript, "sbatch --cpu-limit="+bad)
		assert.NotZero(t, status)
		assert.Contains(t, messages, "must be unlimited, or a number of cpus from 1 to 10000")
	}
}

func TestCPULimit_SrunOutsideAJob(t *testing.T) {
	startFake(t)
	c, _, messages := runWith("", "srun -n3 --cpu-limit=2 hostname")
	assert.Contains(t, c.instead, "--cpu-limit=2", messages)
	c, _, messages = runWith("", "srun --cpu-limit=infinite hostname")
	assert.Contains(t, c.instead, "--cpu-limit=unlimited", messages)
	_, _, messages = runWith("", "srun -c4 --cpu-limit=2 hostname")
	assert.Contains(t, messages, "must be at least the 4 cpus of a task")
}
