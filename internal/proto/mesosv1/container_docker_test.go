package mesosv1

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// The containers have the form that mesos-compose gives them.
func TestContainer_AcceptsDockersDefaults(t *testing.T) {
	read := func(mode ContainerInfo_DockerInfo_Network, network, driver string) (container, error) {
		docker := &ContainerInfo_DockerInfo{Image: new("alpine"), Network: &mode, Parameters: []*Parameter{{Key: new("volume-driver"), Value: &driver}}}
		return readContainer(&ContainerInfo{Type: ContainerInfo_DOCKER.Enum(), Docker: docker, NetworkInfos: []*NetworkInfo{{Name: &network}}}, "")
	}
	for mode, want := range map[ContainerInfo_DockerInfo_Network]offer.Network{
		ContainerInfo_DockerInfo_HOST:   offer.NetworkHost,
		ContainerInfo_DockerInfo_NONE:   offer.NetworkNone,
		ContainerInfo_DockerInfo_BRIDGE: offer.NetworkBridge,
		ContainerInfo_DockerInfo_USER:   offer.NetworkBridge,
	} {
		c, err := read(mode, "default", "local")
		require.NoError(t, err)
		require.Equal(t, want, c.network, mode)
	}
	_, err := read(ContainerInfo_DockerInfo_HOST, "default", "nfs")
	require.ErrorContains(t, err, `docker.parameters[0] "volume-driver=nfs"`)
	_, err = read(ContainerInfo_DockerInfo_USER, "weave", "local")
	require.ErrorContains(t, err, "docker.network USER")
}
