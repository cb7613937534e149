package offercheck_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestVolumesOfStrangersAreChecked(t *testing.T) {
	fine := []offer.Volume{
		{ContainerPath: "/data", HostPath: "/srv/data"}, {ContainerPath: "cache", HostPath: "/", ReadOnly: true},
		{ContainerPath: "/etc/app/key", Secret: offer.Secret("x")}, {ContainerPath: "/etc/app/cert", SandboxPath: "made/cert"},
		{ContainerPath: "/process", SandboxPath: "a:b"},
	}
	require.NoError(t, offercheck.ValidateContainer(nil, offer.NetworkNone, fine))
	for _, c := range []struct {
		v    offer.Volume
		want string
	}{
		{offer.Volume{HostPath: "/srv"}, `volumes[0].containerPath "": is empty`},
		{offer.Volume{ContainerPath: "/"}, `volumes[0].containerPath "/": is / or lies in it`},
		{offer.Volume{ContainerPath: "/a/../b"}, "is not plain"},
		{offer.Volume{ContainerPath: "a/."}, "is not plain"},
		{offer.Volume{ContainerPath: "../b"}, "is not plain"},
		{offer.Volume{ContainerPath: "/a/"}, "is not plain"},
		{offer.Volume{ContainerPath: "/a\x00b"}, "contains a control character"},
		{offer.Volume{ContainerPath: strings.Repeat("/a", 3000)}, "allowed: at most 4096"},
		{offer.Volume{ContainerPath: "/proc/sys", HostPath: "/srv"}, "is /proc or lies in it"},
		{offer.Volume{ContainerPath: "/dev", HostPath: "/srv"}, "is /dev or lies in it"},
		{offer.Volume{ContainerPath: "stdout", Secret: offer.Secret("x")}, "is stdout or lies in it"},
		{offer.Volume{ContainerPath: "a", Shared: "a/b"}, `volumes[0].shared "a/b": contains a path separator`},
		{offer.Volume{ContainerPath: "a"}, "volumes[0].hostPath: 0 of hostPath, sandboxPath, shared, persistent and secret are set (allowed: exactly one)"},
		{offer.Volume{ContainerPath: "a", HostPath: "/b", SandboxPath: "c"}, "2 of hostPath"},
		{offer.Volume{ContainerPath: "a", HostPath: "b"}, `volumes[0].hostPath "b": is relative`},
		{offer.Volume{ContainerPath: "a", HostPath: "/b/../c"}, `volumes[0].hostPath "/b/../c": is not plain`},
		{offer.Volume{ContainerPath: "a", SandboxPath: "/b"}, `volumes[0].sandboxPath "/b": is not a path inside the sandbox`},
		{offer.Volume{ContainerPath: "a/b", SandboxPath: "a"}, `volumes[0].sandboxPath "a": overlaps containerPath "a/b"`},
		{offer.Volume{ContainerPath: "a", Secret: make(offer.Secret, offer.MaxSecret+1)}, "volumes[0].secret: has 65537 bytes"},
	} {
		require.ErrorContains(t, offercheck.ValidateContainer(nil, 0, []offer.Volume{c.v}), c.want)
	}
	twice := []offer.Volume{{ContainerPath: "/a/b", HostPath: "/b"}, {ContainerPath: "/a", SandboxPath: "c"}}
	require.ErrorContains(t, offercheck.ValidateContainer(nil, 0, twice), `volumes[1].containerPath "/a": overlaps that of volumes[0]`)
	require.ErrorContains(t, offercheck.ValidateContainer(nil, 0, make([]offer.Volume, offer.MaxVolumes+1)), "65 of them (allowed: at most 64)")
	require.ErrorContains(t, offercheck.ValidateContainer(nil, 7, nil), "network: 7 (allowed: HOST, NONE, BRIDGE)")
	require.ErrorContains(t, offercheck.ValidateContainer(&offer.Image{}, 0, nil), "image.reference: is empty")
}

func TestPortsLeadToATaskWithANetworkOfItsOwn(t *testing.T) {
	task := func(ports ...offer.PortMapping) *offer.Task {
		return &offer.Task{Network: offer.NetworkBridge, Resources: resource.Must("ports:[31000-31001]"), Ports: ports}
	}
	require.NoError(t, offercheck.ValidatePorts(&offer.Task{}))
	require.NoError(t, offercheck.ValidatePorts(task()))
	require.NoError(t, offercheck.ValidatePorts(task(offer.PortMapping{Host: 31000, Container: 80}, offer.PortMapping{Host: 31000, Container: 80, UDP: true}, offer.PortMapping{Host: 31001, Container: 80})))
	plain := task(offer.PortMapping{Host: 31000, Container: 80})
	plain.Network = offer.NetworkHost
	for want, bad := range map[string]*offer.Task{
		"ports: 1 of them with the network HOST (allowed: only with BRIDGE)":               plain,
		"ports: 257 of them (allowed: at most 256)":                                        task(make([]offer.PortMapping, 257)...),
		"ports[0].container: is 0 (allowed: 1 to 65535)":                                   task(offer.PortMapping{Host: 31000}),
		"ports[0].host: 80 is not a port of the task (allowed: those among its resources)": task(offer.PortMapping{Host: 80, Container: 80}),
		"ports[1].host: 31000 is already mapped by ports[0]":                               task(offer.PortMapping{Host: 31000, Container: 80}, offer.PortMapping{Host: 31000, Container: 81}),
	} {
		require.EqualError(t, offercheck.ValidatePorts(bad), want)
	}
}
