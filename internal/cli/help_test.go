package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestEveryFlagIsDescribedWithItsDefault(t *testing.T) {
	t.Parallel()
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		require.NotEmpty(t, cmd.Short, cmd.Name())
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			require.NotEmpty(t, f.Usage, "%s --%s", cmd.Name(), f.Name)
			switch f.DefValue {
			case "", "0", "0s", "[]": // not shown by itself
				require.Regexp(t, `default|required`, f.Usage, "%s --%s must say what happens without it", cmd.Name(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(NewRoot())
}

func TestHelpGroupsEveryCommand(t *testing.T) {
	t.Parallel()
	for _, cmd := range NewRoot().Commands() {
		if cmd.Name() != "help" && cmd.Name() != "version" && cmd.IsAvailableCommand() {
			require.NotEmpty(t, cmd.GroupID, "add %s to commandGroups", cmd.Name())
		}
	}
}

func TestHelp_GroupsFlagsAndOnlyNamesSharedOnes(t *testing.T) {
	help := func(args ...string) string {
		var out strings.Builder
		root := NewRoot()
		root.SetOut(&out)
		root.SetArgs(args)
		require.NoError(t, root.Execute())
		return out.String()
	}
	const described = "PEM file with the key of --tls-cert"
	require.Contains(t, help("help", "connection"), described)
	require.Contains(t, help("help", "connection"), "MEROS_MASTER")
	require.NotContains(t, help("help", "connection"), "--help")
	run := help("run", "--help")
	require.NotContains(t, run, described)
	require.Regexp(t, `(?s)\nChecks:\n +--check-cmd .*see meros help connection.*--tls-key`, run)
	require.NotContains(t, help("drain", "--help"), "Timeouts:")
}
