package launchercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/testutil/taskcases"
	"github.com/meros-project/meros/offer"
)

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Task.Task.Priority is ignored, because Task.Priority replaces it.
func TestTaskCases(t *testing.T) {
	taskcases.Run(t, func(task offer.Task) string { return errorText(ValidateTask(&core.Task{Task: task}, core.Config{})) }, "Priority")
	taskcases.Run(t, func(task offer.Task) string {
		return errorText(ValidateGroup(&core.Group{ID: "g", Tasks: []core.Task{{Task: task}}}, core.Config{}))
	}, "Priority")
	taskcases.Run(t, func(task offer.Task) string { return errorText(ValidatePrepared(task)) }, "Priority", "ID")
}

func TestValidate_PortsThatPlacementGives(t *testing.T) {
	task := core.Task{Task: taskcases.Plain()}
	task.Task.Network = offer.NetworkBridge
	task.Task.Discovery = &offer.Discovery{Name: "web", Ports: []offer.DiscoveryPort{{VirtualPort: 80}}}
	require.ErrorContains(t, ValidateTask(&task, core.Config{}), "Task.Task.Discovery: ports[0] is 0/")

	task.Ports = 1
	task.Task.Ports = []offer.PortMapping{{Container: 80}, {Host: 80, Container: 81}}
	require.NoError(t, ValidateTask(&task, core.Config{}))
	require.Zero(t, task.Task.Discovery.Ports[0].Number)
	require.Zero(t, task.Task.Ports[0].Host)

	task.Task.Ports[1].Host = 0
	require.ErrorContains(t, ValidateTask(&task, core.Config{}), "Task.Task.Ports: ports[1].host")
}

func TestValidate_WarmCall(t *testing.T) {
	task := core.Task{Task: taskcases.Plain()}
	task.Task.Command, task.Task.Executor = nil, &offer.Executor{ID: "worker", Function: warmcall.Worker}
	require.NoError(t, ValidateTask(&task, core.Config{}))
	task.Task.DiskIO.IOPS = 100
	require.ErrorContains(t, ValidateTask(&task, core.Config{}), "Task.Task.DiskIO: is set in a warm call")
}

func TestValidatePrepared_DoesNotAllocate(t *testing.T) {
	task := taskcases.Plain()
	require.Zero(t, testing.AllocsPerRun(10, func() { _ = ValidatePrepared(task) }))
}
