package command

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/cli/work"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A role with a guarantee finds the cluster full. The queue says why it waits, and with --preempt
// it gets its guarantee.
func TestQueueExplainsAndPreemptionReclaims(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	do := func(args ...string) string {
		t.Helper()
		out, errs, code := runMeros(t, c.args(args[0], args[1:]...)...)
		require.Zero(t, code, errs)
		return out
	}
	filler := background(t, c.args("run", "--name", "filler", "--role", "batch", "--cpus", "2", "--mem", "32", "--", "sleep", "1000")...)
	testenv.Eventually(t, "the cluster is full", func() bool { return c.running("filler") == 1 })
	require.Empty(t, list[work.QueueRow](t, c.args("queue")...))

	do("quota", "web", "--guarantee", "cpus:1")
	waiting := background(t, c.args("run", "--name", "front", "--role", "web", "--cpus", "1", "--mem", "32", "--", "echo", "served")...)
	var queue []work.QueueRow
	testenv.Eventually(t, "the demand is explained", func() bool {
		queue = list[work.QueueRow](t, c.args("queue", "--role", "web")...)
		return len(queue) == 1 && strings.Contains(queue[0].Message, "cpus:1")
	})
	require.Equal(t, 1, queue[0].Position)
	require.Equal(t, 1, queue[0].Waiting)
	require.Equal(t, "cpus:1;mem:32", cmdutil.Sorted(queue[0].Needs).String())
	require.Regexp(t, `\n1 +`+queue[0].Framework+` .* web .*cpus:1;mem:32`, do("queue"))
	require.Empty(t, list[work.QueueRow](t, c.args("queue", "--role", "batch")...))
	require.Contains(t, do("explain", queue[0].Framework), `demand "`+queue[0].ID+`" is number 1 in the queue`)
	master := web{url: "http://" + c.seeds}
	require.Contains(t, master.gets(t, 200, http.MethodGet, "/metrics", ""), "\nmeros_master_demands 1\n")
	require.Equal(t, 1, c.running("filler"), "nothing is preempted without being asked for")

	do("quota", "web", "--preempt")
	require.Zero(t, waiting.wait(), waiting.stderr.String())
	require.Equal(t, "served\n", waiting.stdout.String())
	require.Regexp(t, `PREEMPT\nweb +cpus:1 +none +guarantee\n`, do("quota", "web"))
	require.Contains(t, master.gets(t, 200, http.MethodGet, "/metrics", ""), "\nmeros_master_preemptions_total 1\n")
	testenv.Eventually(t, "the victim hears why", func() bool { return strings.Contains(strings.ToLower(filler.stderr.String()), "preempt") })
	do("teardown", "f-1", "--yes")
	testenv.Eventually(t, "nothing runs", func() bool { return len(c.tasks()) == 0 })
}

func TestQueueAndQuotaRefuseBadFlags(t *testing.T) {
	t.Parallel()
	for want, args := range map[string][]string{
		`--limit "0": must be from 1 to 10000`:              {"queue", "--limit", "0"},
		`--preempt "all": must be guarantee, share or none`: {"quota", "web", "--preempt=all"},
		`--deadline "-1s": must not be below zero`:          {"drain", "s-1", "--deadline", "-1s"},
	} {
		_, errs, code := runMeros(t, append(args, "--master", reservePorts(t, 1)[0])...)
		require.Equal(t, 2, code, errs)
		require.Contains(t, errs, want)
	}
}
