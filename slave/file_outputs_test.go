package slave

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

func TestOutputs_PatternsSkipTheSlavesFiles(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	defer root.Close()
	wanted := map[string]bool{"new": true, ".meros-mine": true, "stdout.txt": true, ".meros-tmp": false, ".meros-var-tmp": false,
		"stdout": false, "stderr.1": false, "stdout" + jobvars.LostSuffix: false, envelope.PageFile("c"): false}
	for name := range wanted {
		require.NoError(t, root.WriteFile(name, nil, 0o600))
	}
	var selection files.Selection
	require.NoError(t, (&taskFiles{Files: &offer.Files{Outputs: []string{"*"}}}).selectOutputs(&selection, root))
	for name, want := range wanted {
		require.Equal(t, want, selection.Has(name), name)
	}
}
