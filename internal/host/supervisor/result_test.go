//go:build unix

package supervisor

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/resultfile"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// A slave that is root may work below /root, which the user of its tasks cannot search.
func TestSetResultBelowAPrivateDirectory(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	b := newBench(t)
	require.NoError(t, os.Chmod(b.base, 0o700))
	spec := b.spec("a", "")
	spec.Function = "answer"
	spec.Environment = append(spec.Environment, offer.Variable{Name: "MEROS_CONTAINER_ID", Value: "a"})
	b.r.Start(spec, false)
	b.started("a")
	require.True(t, b.exited("a").Exit.Success(), b.output("a", "stderr"))
	data, err := resultfile.ReadResult(spec.Sandbox, "a")
	require.NoError(t, err)
	require.Equal(t, "42", string(data))
}
