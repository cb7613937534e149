package cgrouptree

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// A shell whose fork fails exits with a status of its own, which would hide the kill.
func TestKill_ReachesTheTaskBeforeItsForksFail(t *testing.T) {
	i := real(t)
	for n := range 20 {
		id := strconv.Itoa(n)
		task := run(t, i, isolationtest.Spec(t, id, "echo ready; while :; do (:); done"))
		testenv.Eventually(t, "the shell forks", func() bool { return task.output() == "ready\n" })
		require.NoError(t, i.Kill(ctx, id))
		require.EqualError(t, task.wait(t), "signal: killed", task.output())
	}
}
