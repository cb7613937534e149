package command

import (
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestHelpIsTheSameBothWays(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	for _, cmd := range cli.NewRoot().Commands() {
		asFlag, _, code := runMeros(t, cmd.Name(), "--help")
		require.Zero(t, code)
		asCommand, _, code := runMeros(t, "help", cmd.Name())
		require.Zero(t, code)
		require.Equal(t, asFlag, asCommand)
		if cmd.IsAvailableCommand() { // a topic has no --help
			cmd.InitDefaultHelpFlag()
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) { require.Contains(t, asFlag, "--"+f.Name, cmd.Name()) })
	}
}

func TestHelpForACommandThatThereIsNotIsAsThatCommand(t *testing.T) {
	t.Parallel()
	_, want, code := runMeros(t, "nosuch")
	require.Equal(t, 2, code)
	require.Contains(t, want, `"nosuch"`)
	out, errs, code := runMeros(t, "help", "nosuch")
	require.Equal(t, 2, code)
	require.Empty(t, out)
	require.Equal(t, want, errs)
}
