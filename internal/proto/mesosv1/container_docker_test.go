package mesosv1_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/proto/mesosv1"
	"github.com/meros-project/meros/offer"
)

// The containers have the form that mesos-compose gives them.
func TestContainer_AcceptsDockersDefaults(t *testing.T) {
	read := func(mode mesosv1.ContainerInfo_DockerInfo_Network, network, driver string) (offer.Task, error) {
		docker := &mesosv1.ContainerInfo_DockerInfo{Image: new("alpine"), Network: &mode,
			Parameters: []*mesosv1.Parameter{{Key: new("volume-driver"), Value: &driver}}}
		container := &mesosv1.ContainerInfo{Type: mesosv1.ContainerInfo_DOCKER.Enum(), Docker: docker,
			NetworkInfos: []*mesosv1.NetworkInfo{{Name: &network}}}
		return launchedTask(t, &mesosv1.TaskInfo{Container: container})
	}
	for mode, want := range map[mesosv1.ContainerInfo_DockerInfo_Network]offer.Network{
		mesosv1.ContainerInfo_DockerInfo_HOST:   offer.NetworkHost,
		mesosv1.ContainerInfo_DockerInfo_NONE:   offer.NetworkNone,
		mesosv1.ContainerInfo_DockerInfo_BRIDGE: offer.NetworkBridge,
		mesosv1.ContainerInfo_DockerInfo_USER:   offer.NetworkBridge,
	} {
		task, err := read(mode, "default", "local")
		require.NoError(t, err)
		require.Equal(t, want, task.Network, mode)
	}
	_, err := read(mesosv1.ContainerInfo_DockerInfo_HOST, "default", "nfs")
	require.ErrorContains(t, err, `docker.parameters[0] "volume-driver=nfs"`)
	_, err = read(mesosv1.ContainerInfo_DockerInfo_USER, "weave", "local")
	require.ErrorContains(t, err, "docker.network USER")
}
