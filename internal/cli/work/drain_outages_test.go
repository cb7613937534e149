package work

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/marathonapi"
	"github.com/meros-project/meros/master/client"
)

func TestOverdueDrain_Outage(t *testing.T) {
	const (
		failed   = `"lastTaskFailure":{"timestamp":"2026-01-01T00:01:00.000Z","slaveId":"other"}`
		starting = `"tasks":[{"slaveId":"other","state":"TASK_STAGING"}]`
	)
	drain := OverdueDrain{Slave: "drained", Began: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	isOutage := func(fields string) bool {
		api := marathonapi.Client(func(_ context.Context, _, _ string, _, out any) error {
			return json.Unmarshal([]byte(`{"app":{`+fields+`}}`), out)
		})
		k, known := api.Capacity(t.Context(), "/web")
		return known && drain.outage(client.DrainHold{Budget: "/web", MinRunning: 3}, k) != ""
	}

	require.True(t, isOutage(`"tasksAvailable":2,`+failed))
	require.True(t, isOutage(`"tasksAvailable":0,`+starting))
	for name, fields := range map[string]string{
		"at its minimum":     `"tasksAvailable":3,` + failed,
		"others serve":       `"tasksAvailable":1,` + starting,
		"persistent volumes": `"tasksAvailable":0,"container":{"volumes":[{"persistent":{"size":1}}]},` + failed,
		"an earlier failure": `"tasksAvailable":0,"lastTaskFailure":{"timestamp":"2025-12-31T23:59:00.000Z"}`,
		"no replacement's":   `"tasksAvailable":0,"lastTaskFailure":{"timestamp":"2026-01-01T00:01:00.000Z","slaveId":"drained"}`,
		"unreachable":        `"tasksAvailable":0,"tasks":[{"slaveId":"other","state":"TASK_UNREACHABLE"}]`,
	} {
		require.False(t, isOutage(fields), name)
	}
}
