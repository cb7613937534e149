package launchercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestATaskThatASessionWouldRefuseForItsSizeIsNotSubmitted(t *testing.T) {
	task := core.Task{Task: offer.Task{ID: "t", Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}}}
	task.Task.Data = make([]byte, core.MaxTaskBytes-offercheck.SizeOfTask(&task.Task))
	require.NoError(t, ValidateTask(&task, core.Config{}))
	task.Task.Name = "x"
	require.ErrorContains(t, ValidateTask(&task, core.Config{}), "Task.Task.Data: the task has 983041 bytes with all that describes it (allowed: at most 983040)")
}

func TestATaskWhosePortsASessionWouldRefuseIsNotSubmitted(t *testing.T) {
	task := core.Task{Task: offer.Task{ID: "t", Resources: resource.Must("cpus:1;ports:[80-80]"), Command: &offer.Command{Value: "true"}, Network: offer.NetworkBridge,
		Ports: []offer.PortMapping{{Host: 80, Container: 8080}}}}
	require.NoError(t, ValidateTask(&task, core.Config{}))
	task.Task.Ports = append(task.Task.Ports, offer.PortMapping{Host: 80, Container: 8081})
	require.ErrorContains(t, ValidateTask(&task, core.Config{}), "Task.Task.Ports: ports[1].host: 80 is already mapped by ports[0]")
}
