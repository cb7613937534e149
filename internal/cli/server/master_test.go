package server

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/cmdutil"
)

func TestMaster_WithoutCredentialsNamesTheRestore(t *testing.T) {
	cmd := newMaster()
	// Without --backup-key it cannot start, whatever becomes of the check of its address.
	cmd.SetArgs([]string{"--work-dir", t.TempDir(), "--listen", "0.0.0.0:5050", "--advertise", "127.0.0.1:5050", "--backup", t.TempDir()})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	err := cmd.ExecuteContext(t.Context())
	require.ErrorAs(t, err, new(*cmdutil.UsageError))
	require.ErrorContains(t, err, "meros backup restore")
}
