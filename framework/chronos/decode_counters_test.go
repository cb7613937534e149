package chronos

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecoder_WarnsAboutCounters(t *testing.T) {
	d := decoder{strict: true}
	_, err := d.job([]byte(`{"name": "a", "command": "true", "successCount": 7, "errorCount": 0}`))
	require.Nil(t, err)
	require.Equal(t, []string{"successCount: ignored: it is counted from the job's runs, and cannot be set"}, d.warnings)
}
