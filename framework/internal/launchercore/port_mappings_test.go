package launchercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/taskcheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestValidateMappings_NeedsAPortForEach(t *testing.T) {
	validateMappings := func(t *offer.Task, ports int) error { return validateRun("Task", t, ports, taskcheck.New) }
	task := &offer.Task{
		ID:        "t",
		Function:  "f",
		Network:   offer.NetworkBridge,
		Resources: resource.Must("ports:[1-1]"),
		Ports:     []offer.PortMapping{{Container: 80}, {Host: 1, Container: 53}, {Container: 443}},
	}
	require.NoError(t, validateMappings(task, 2))
	require.Zero(t, task.Ports[0].Host, "later attempts get other ports")
	require.ErrorContains(t, validateMappings(task, 1), "0 is not a port of the task")

	task.Resources = resource.Must("cpus:1")
	require.ErrorContains(t, validateMappings(task, 3), "1 is not a port of the task")
}
