package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

func TestAssignPorts(t *testing.T) {
	with := func(first, second uint16) offer.Task {
		return offer.Task{Check: &offer.Check{Port: first}, Health: &offer.HealthCheck{Check: offer.Check{Port: second}},
			Discovery: &offer.Discovery{Ports: []offer.DiscoveryPort{{Number: second}, {Number: FirstPort + 2}, {Number: 8080}}}}
	}
	template := with(FirstPort, FirstPort+1)
	attempt := template
	require.NoError(t, assignPorts(&attempt, launcher.Placed{Ports: []uint64{31000, 31007}}))
	require.Equal(t, with(31000, 31007), attempt)
	require.Equal(t, with(FirstPort, FirstPort+1), template)
}
