package slurm

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
)

// runWith runs a command, and returns it with its exit status and its messages.
func runWith(input, line string) (c *call, status int, messages string) {
	c, _ = testCall(strings.NewReader(input))
	var errOut strings.Builder
	words := strings.Fields(line)
	c.name, c.errOut = words[0], &errOut
	status = c.execute(words[1:])
	return c, status, errOut.String()
}

// submit returns the task that sbatch makes of a script, and sbatch's messages.
func (f *fakeLauncher) submit(t *testing.T, options, script string) (core.Task, string) {
	t.Helper()
	_, status, messages := runWith(script, "sbatch "+options)
	require.Zero(t, status, messages)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.submitted.Tasks[0], messages
}

const emptyScript = "#!/bin/sh\n"

func TestSbatch_ReadsSlurmsVariables(t *testing.T) {
	f := startFake(t)
	t.Setenv("SBATCH_NO_REQUEUE", "1")
	t.Setenv("SBATCH_GPUS_PER_TASK", "2")
	t.Setenv("SBATCH_QOS", "high")
	task, messages := f.submit(t, "", emptyScript)
	assert.EqualValues(t, core.Never, task.Retry.Losses)
	assert.Contains(t, task.Task.Resources.String(), "gpus:2")
	assert.Contains(t, messages, "--qos has no effect")

	t.Setenv("SBATCH_NO_REQUEUE", "0")
	task, _ = f.submit(t, "", emptyScript)
	assert.Zero(t, task.Retry.Losses)

	t.Setenv("SBATCH_RESERVATION", "mine")
	_, _, messages = runWith(emptyScript, "sbatch")
	assert.Contains(t, messages, "SBATCH_RESERVATION: --reservation is not supported")
}

func TestSbatch_WarnsOfWhatItLeavesOut(t *testing.T) {
	f := startFake(t)
	_, messages := f.submit(t, "--export=ALL,TMPDIR=/scratch,MEROS_RANK=1,KEPT=1", "#!/bin/sh\n#PBS -l nodes=2\n")
	assert.Contains(t, messages, "--export: the job does not get TMPDIR, MEROS_RANK,")
	assert.Contains(t, messages, "#PBS")
	_, messages = f.submit(t, "--ignore-pbs", "#!/bin/sh\n#PBS -l nodes=2\n")
	assert.NotContains(t, messages, "#PBS")
}

func TestSbatch_RefusesAnArrayOfAnotherScheduler(t *testing.T) {
	f := startFake(t)
	for _, line := range []string{"#PBS -t 1-5", "#PBS -N x -J 1-5", `#BSUB -J "x[1-5]"`} {
		_, status, messages := runWith(emptyScript+line, "sbatch")
		assert.NotZero(t, status, line)
		assert.Contains(t, messages, "give --array", line)
		f.submit(t, "--ignore-pbs", emptyScript+line)
		f.submit(t, "", emptyScript+"#SBATCH -a 1-5\n"+line)
	}
	f.submit(t, "", emptyScript+"#BSUB -J 1st\ncat <<EOF\n#PBS -t 1-5\nEOF")
}

func TestSbatch_SignalsOnlyAfterTheJobHasStarted(t *testing.T) {
	f := startFake(t)
	for options, want := range map[string]time.Duration{"-t 1": 30 * time.Second, "-t 5": 90 * time.Second, "": 90 * time.Second} {
		task, _ := f.submit(t, "--signal USR2@90 "+options, emptyScript)
		assert.Equal(t, want, task.Task.Warning.Before, options)
	}
}

func TestSbatch_ReadsAScriptWithCarriageReturns(t *testing.T) {
	task, _ := startFake(t).submit(t, "", "#!/bin/sh\r#SBATCH -J old\rtrue\r")
	assert.Equal(t, "old", task.Task.Name)
}

func TestCommands_RunAsTheUserThatThePolicyGives(t *testing.T) {
	f := startFake(t)
	task, messages := f.submit(t, "", emptyScript)
	assert.Equal(t, "~mapped", task.Task.Command.User)
	assert.Contains(t, messages, "runs as mapped, not as "+userName())

	c, _, messages := runWith("", "srun true")
	assert.Contains(t, c.instead, "--user=~mapped")
	assert.Contains(t, messages, "runs as mapped, not as "+userName())
}

func TestCommands_RefuseAnotherCluster(t *testing.T) {
	startFake(t)
	for _, line := range []string{"scancel -M other 1", "scontrol -M other hold 1", "sacct -M other", "squeue -M other", "sbatch -M other"} {
		_, status, messages := runWith(emptyScript, line)
		assert.NotZero(t, status, line)
		assert.Contains(t, messages, `--clusters "other"`, line)
	}
}

func TestSrun_OutsideAJobPutsATaskOnEachNode(t *testing.T) {
	startFake(t)
	c, _, messages := runWith("", "srun -N2 -p a,b -x s[3-4] hostname")
	assert.Subset(t, c.instead, []string{"--count=2", "--per-host=1", "--on=partition=a,b", "--on=hostname!=s3,s4"}, messages)
	_, _, messages = runWith("", "srun -N2 -n3 hostname")
	assert.Contains(t, messages, "use sbatch")
}

func TestEnvironment_KeepsTheJobOnItsCluster(t *testing.T) {
	config := filepath.Join(t.TempDir(), "ann@example.org")
	require.NoError(t, os.WriteFile(config, []byte("current: ann@test\ncontexts:\n  ann@test:\n    master: 127.0.0.1:1\n"), 0o600))
	t.Setenv("MEROS_CONFIG", config)
	t.Setenv("MEROS_MASTER", "")
	t.Setenv("MEROS_CONTEXT", "")
	c, _ := testCall(nil)
	assert.Subset(t, c.inherited(), variables{"MEROS_CONFIG": config, "MEROS_CONTEXT": "ann@test"})

	t.Setenv("MEROS_MASTER", "zk://ann:secret@127.0.0.1:1/meros")
	assert.NotContains(t, c.inherited(), "MEROS_MASTER")
	assert.NotContains(t, c.inherited(), "MEROS_CONTEXT", "its credentials may be for another cluster")
}

func TestEnvironment_HasNothingOfAnEnclosingJobOfSlurm(t *testing.T) {
	t.Setenv("SLURM_PROCID", "0")
	t.Setenv("SLURM_ARRAY_JOB_ID", "7")
	c, _ := testCall(nil)
	assert.NotContains(t, c.inherited(), "SLURM_ARRAY_JOB_ID")
}

func TestSbatch_WarnsOfATasksPrivateDirectories(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the paths are those of Unix")
	}
	f := startFake(t)
	for options, want := range map[string]bool{"-D /tmp": true, "-D /home -o /var/tmp/x": true, "-D /home -e ../tmp/x": true,
		"-D /tmpfiles -o tmp/x": false} {
		_, messages := f.submit(t, options, emptyScript)
		assert.Equal(t, want, strings.Contains(messages, "--shared-tmp"), options)
	}
}

// With InProgress, a job whose end a restore has forgotten would keep its place, and run beside the next.
func TestSbatch_LimitsRunningSingletons(t *testing.T) {
	task, _ := startFake(t).submit(t, "--dependency singleton", emptyScript)
	assert.Equal(t, core.Limit{Key: task.Limit.Key, Running: 1}, *task.Limit)
}

func TestSbatch_ReadsOneSlaveOfEachKind(t *testing.T) {
	f := startFake(t)
	f.groups = `{"slaves": [{"count": 3, "hostname": "a", "state": "connected", "attributes": {"rack": "r"},
		"resources": {"cpus": 2, "mem": 2048, "disk": 100}}]}`
	try := func(options string) (messages string, groupedBy []string) {
		_, _, messages = runWith(emptyScript, "sbatch --test-only "+options)
		f.mu.Lock()
		defer f.mu.Unlock()
		groupedBy, f.groupedBy = f.groupedBy, nil
		return messages, groupedBy
	}
	messages, groupedBy := try("-n 6 -C rack=r --tmp 10")
	assert.Contains(t, messages, "6 processors on 3 nodes")
	assert.Subset(t, groupedBy, []string{"cpus", "mem", "gpus", "disk", "partition", "rack"})
	messages, _ = try("-n 7")
	assert.Contains(t, messages, "could not hold")
	for _, byName := range []string{"--nodelist a", "--exclude a", "-C hostname=a"} {
		_, groupedBy = try(byName)
		assert.Empty(t, groupedBy, byName)
	}
}
