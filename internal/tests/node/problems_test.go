package node_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestProblems_AlertRules(t *testing.T) {
	testenv.Programs(t, "promtool")
	for file, verb := range map[string]string{"alerts.yaml": "check", "alerts_test.yaml": "test", "launcher_alerts.yaml": "check",
		"launcher_alerts_test.yaml": "test"} {
		out, err := exec.CommandContext(t.Context(), "promtool", verb, "rules", repository+"deploy/prometheus/"+file).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
}
