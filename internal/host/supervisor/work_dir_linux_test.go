package supervisor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Other packages' tests rely on this when they stop a slave at an arbitrary moment.
func TestWorkDir_EndsALaunchThatItsSlaveLeft(t *testing.T) {
	testenv.Root(t) // a container may not look at a supervisor's open files
	t.Parallel()
	b := newBench(t)
	b.openWith(&stalling{})

	var first proctree.ID
	t.Run("the slave stops", func(t *testing.T) {
		spec := b.spec("a", "true")
		spec.Sandbox = testenv.WorkDir(t)
		b.r.Start(spec, false)
		testenv.Eventually(t, "it waits at the gate", func() bool { return readRecord(b.r.dir("a"), processKind, &first) == nil })
		require.NoError(t, b.r.Close())
		require.True(t, first.Alive())
	})
	testenv.Eventually(t, "the first process has ended", func() bool { return !first.Alive() })
}
