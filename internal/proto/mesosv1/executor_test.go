package mesosv1_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/mesosv1"
)

func FuzzExecutorCall(f *testing.F) {
	f.Add([]byte(`{"framework_id":{"value":"f"},"executor_id":{"value":"e"},"type":"UPDATE","update":{"status":{"task_id":{"value":"t"},
		"state":"TASK_FAILED","reason":"REASON_COMMAND_EXECUTOR_FAILED","uuid":"BAAAAAAAAAAAAAAAAAAAAA==","check_status":{"type":"TCP","tcp":{}}}}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, media := range []mesosv1.Media{mesosv1.JSON, mesosv1.Protobuf} {
			if call, err := mesosv1.ReadExecutorCall(media, b); err == nil {
				m, err := call.Translate()
				require.Equal(t, err != nil || call.GetType() == mesosv1.ExecutorCall_HEARTBEAT, m == nil)
			}
		}
	})
}
