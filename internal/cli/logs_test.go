package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHelpGroupsEveryCommand(t *testing.T) {
	t.Parallel()
	for _, cmd := range NewRoot().Commands() {
		if cmd.Name() != "help" && cmd.Name() != "version" && !cmd.Hidden {
			require.NotEmpty(t, cmd.GroupID, "add %s to commandGroups", cmd.Name())
		}
	}
}
