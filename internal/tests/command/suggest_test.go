package command

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestComplete_SilentWithoutACluster(t *testing.T) {
	t.Parallel()
	out, errs, code := runMeros(t, "__complete", "logs", "--master", reservePorts(t, 1)[0], "")
	require.Zero(t, code)
	require.Equal(t, ":4\n", out)
	require.NotContains(t, errs, "meros:")
}
