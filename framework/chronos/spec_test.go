package chronos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// checkRun only parses, so no request can reach this address.
func TestCheckRunRefusesMetadataServices(t *testing.T) {
	const url = "http://169.254.169.254/latest/meta-data"
	for field, j := range map[string]Job{"command": {Command: url}, "fetch[0].uri": {Command: "true", Fetch: []Fetch{{URI: url}}}} {
		j.CPUs, j.Mem, j.Disk = 1, 1, 1
		err := checkRun(&j)
		require.NotNil(t, err)
		require.Equal(t, []any{422, field}, []any{err.Status, err.Field})
		require.Contains(t, err.Message, "metadata")
	}
}
