package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

func TestListFlags_DropNoLine(t *testing.T) {
	seen := map[*pflag.Flag]bool{}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		require.NotContains(t, flagHelp(cmd), "(default [])")
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if strings.HasSuffix(f.Value.Type(), "Slice") && !seen[f] && cmd.Runnable() {
				seen[f] = true
				require.NoError(t, f.Value.Set("a,b,\n c\r\n\nd\re\n"))
				require.Equal(t, "[a,b,c,d,e]", f.Value.String(), "%s --%s", cmd.CommandPath(), f.Name)
			}
		})
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(NewRoot())
	require.Greater(t, len(seen), 30)
}

func TestListFlags_RecipientsFile(t *testing.T) {
	cmd, _, err := NewRoot().Find([]string{"master"})
	require.NoError(t, err)
	require.NoError(t, cmd.ParseFlags([]string{"--backup-key", "a", "--backup-key", "# Bob, \"ops\"\nb\n# the safe\nc"}))
	require.Equal(t, "[a,b,c]", cmd.Flag("backup-key").Value.String())
}
