package cmdutil

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestConfigFile_NamesANoBreakSpace(t *testing.T) {
	for _, line := range []string{"port:\u00a01", "\u00a0port: 1", "port: 1\u00a0"} {
		path := filepath.Join(t.TempDir(), "config")
		require.NoError(t, os.WriteFile(path, []byte("# a\u00a0comment\n"+line), 0o600))
		cmd := &cobra.Command{}
		AddConfigFlag(cmd)
		cmd.Flags().Int("port", 0, "")
		require.NoError(t, cmd.Flags().Set("config", path))
		require.ErrorContains(t, ApplyConfigFile(cmd), "line 2 has a no-break or other special space (U+00A0)")
	}
}
