package runner

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

func TestConformance(t *testing.T) {
	isolationtest.TestRunner(t, func(string) isolation.Runner { return New(Processes{}) }, nil)
}

func TestProcesses_TaskOutlivesTheCallersThread(t *testing.T) {
	spec := &isolation.Spec{Sandbox: testenv.WorkDir(t)}
	spec.Command = &offer.Command{Shell: true, Value: "until [ -e stop ]; do sleep 0.01; done; exit 7"}

	var wait func() offer.Exit
	var err error
	testenv.OnEndingThread(t, func() { wait, err = Processes{}.Start(t.Context(), spec, os.Stdout, os.Stderr) })
	require.NoError(t, err)

	require.NoError(t, os.WriteFile(filepath.Join(spec.Sandbox, "stop"), nil, 0o644))
	require.Equal(t, offer.Exit{Code: 7}, wait())
}
