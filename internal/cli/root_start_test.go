package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func TestRootFor_BuildsTheSameCommandAsTheWholeTree(t *testing.T) {
	t.Parallel()
	whole := NewRoot()
	for name := range constructors() {
		want, _, _ := whole.Find([]string{name})
		require.Equal(t, name, want.Name())
		got, _, _ := RootFor([]string{name}).Find([]string{name})
		require.Equal(t, want.UsageString(), got.UsageString())
		require.Equal(t, cmdutil.IsServer(want), cmdutil.IsServer(got))
	}
}

func TestRootFor_LeavesOutWhatTheArgumentsCannotReach(t *testing.T) {
	t.Parallel()
	all := len(NewRoot().Commands())
	for _, args := range [][]string{{"run", "--", "true"}, {"batch", "cancel", "x"}} {
		require.Less(t, len(RootFor(args).Commands()), all, args)
	}
	for _, args := range [][]string{nil, {"help", "run"}, {"rn"}, {"apps", "status"}, {"__complete", "r"}} {
		require.Len(t, RootFor(args).Commands(), all, args)
	}
}
