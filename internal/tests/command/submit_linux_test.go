//go:build integration

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Each flag and command for batch users, on real slaves.
func TestSubmit_Options(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, u, shared := startCluster(t, 1, 2), newUser(t), openFolder(t)
	u.env = append(u.env, "MEROS_MASTER="+c.seeds, "FROM_SHELL=inherited", "COPY=meros_"+strings.Repeat("a", 16)+"_"+strings.Repeat("b", 32))
	c.awaitSlaves()
	// job returns the arguments that submit a shell command.
	submitArgs := func(id, flags, command string) []string {
		return append(strings.Fields("submit --cpus 0.1 --mem 32 --id "+id+" "+flags), "--", "sh", "-c", command)
	}
	notices := func(args ...string) string {
		_, errs, _ := runMeros(t, c.args(args[0], args[1:]...)...)
		return errs
	}
	file := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(shared, name))
		return string(text)
	}
	const idle = "echo up; while :; do sleep 1 & wait; done"

	t.Log("directory, environment and output files")
	u.must(submitArgs("files", "--wait --array 2,5 --inherit-env --chdir "+shared+" --stdout %A_%2a.out --stderr %j.err",
		`echo $SLURM_ARRAY_TASK_ID $FROM_SHELL $COPY$MEROS_MASTER $MEROS_CPUS $MEROS_MEM $MEROS_ATTEMPT; pwd >&2`)...)
	require.Equal(t, []string{"5 inherited 0.1 32 1\n", shared + "\n"}, []string{file("files_05.out"), file("files_5.err")})
	require.NotContains(t, u.must("batch", "show", "files_5", "--json")+u.must("tasks", "--all", "--json"), "inherited")
	u.fails("needs a shared file system", submitArgs("nowhere", "--wait --chdir /no/such", "true")...)
	require.Equal(t, job.ReasonDirectory, u.batchJob("nowhere").Reason)

	t.Log("a failure is shown, and other jobs may wait for it")
	u.must(submitArgs("bad", "--hold --label team=x --max-time 2d", "echo no such sample >&2; exit 3")...)
	u.must(submitArgs("rescue", "--after-failure bad --after-any files", "true")...)
	require.Equal(t, job.ReasonHeld, u.batchJob("bad").Reason)
	u.must("batch", "change", "bad", "--max-time", "2:00:00", "--priority", "4")
	require.Regexp(t, `(?s)Number: +\d+\n.*Time limit: +2h0m0s\nPriority: +4\n.*team=x`, u.must("batch", "show", "bad"))
	u.must("batch", "release", "bad")
	u.fails("  no such sample\n", "batch", "wait", "bad")
	require.Contains(t, notices("logs", "bad"), "  no such sample\n")
	u.must("batch", "wait", "rescue")

	t.Log("signals, grace and requeueing")
	u.must(submitArgs("signals", "--grace 1m --on rack!=slave-1", `trap "echo usr1" USR1; trap "sleep 4; echo saved; exit 1" TERM; `+idle)...)
	u.awaitOutput("signals", "up\n")
	require.Equal(t, []string{"slave-2"}, u.batchJob("signals").Hosts)
	u.must("batch", "signal", "signals", "usr1")
	u.awaitOutput("signals", "up\nusr1\n")
	u.must("batch", "hold", "signals")
	u.must("batch", "requeue", "signals")
	u.must(submitArgs("warned", "--wait --max-time 10m --warn USR2@9m57s", `trap "exit 0" USR2; `+idle)...)
	u.awaitOutput("signals", "up\nusr1\nsaved\n")
	testenv.Eventually(t, "the job waits again", func() bool { return u.batchJob("signals").Reason == job.ReasonHeld })

	t.Log("gangs and whole slaves")
	const gang = "--count 4 --per-host 2 --head-port --end-with-head --on rack=slave-1,slave-2"
	// The head waits for the others, because one that is killed before its start has no output to read.
	ranks := func() string {
		return "cd " + openFolder(t) + `; touch $MEROS_RANK; test $MEROS_RANK = 0 || exec sleep 1000
			until [ -e 1 ] && [ -e 2 ] && [ -e 3 ]; do sleep 0.1; done
			echo $MEROS_LOCAL_RANK $MEROS_LOCAL_COUNT $MEROS_HOST_COUNT $MEROS_HEAD_HOST:$MEROS_HEAD_PORT`
	}
	u.must(submitArgs("gang", "--wait "+gang, ranks())...)
	require.Regexp(t, `^gang-0 \| 0 2 2 127\.0\.0\.1:\d+\n$`, u.must("logs", "gang"))
	require.Contains(t, u.must(append(strings.Fields("run --cpus 0.1 --mem 32 "+gang), "--", "sh", "-c", ranks())...), "0 2 2 127.0.0.1:")
	u.must("submit", "--id", "whole", "--exclusive", "--wait", "--", "sh", "-c", "echo $MEROS_CPUS $MEROS_MEM")
	u.awaitOutput("whole", "2 512\n")
	require.Contains(t, notices(submitArgs("five", "--count 5 --per-host 2", "echo $SLURM_PROCID")...), "only 4 of its 5 copies")
	require.Regexp(t, `(?s)SLURM_PROCID \(use MEROS_RANK\).*no slave can hold it`, notices(submitArgs("none", "--on rack=c", "echo $SLURM_PROCID")...))
	u.must(submitArgs("stuck", "--on rack=c --role patient", "true")...)
	testenv.Eventually(t, "a role with only a waiting job is listed", func() bool { return strings.Contains(u.must("roles"), "patient") })

	t.Log("missing output")
	u.must(submitArgs("large", "--wait --keep-output 10", "head -c 12000000 /dev/zero")...)
	require.Contains(t, notices("logs", "large"), "some output is missing")
	u.must(submitArgs("gaps", "--array 1-2%1 --on hostname=slave-1", idle)...)
	u.awaitOutput("gaps_1", "up\n")
	require.Contains(t, notices("logs", "gaps"), "only 1 of the 2 members have started")

	t.Log("a drain")
	u.must(submitArgs("short", "--max-time 5m --on hostname=slave-1", "echo up; until test -e "+shared+"/gate; do sleep 0.1; done")...)
	u.awaitOutput("short", "up\n")
	u.must("drain", "slave-1", "--finish")
	testenv.Eventually(t, "the job without a limit is killed", func() bool { return u.batchJob("gaps_1").State != job.Running })
	require.NoError(t, os.WriteFile(filepath.Join(shared, "gate"), nil, 0o644))
	u.must("batch", "wait", "short")
	u.must("batch", "release", "signals")
	u.awaitOutput("signals.2", "up\n")
	require.Contains(t, notices("drain", "slave-2", "--grace", "0s"), "--finish would")
	u.must("batch", "cancel", "--all")
}
