package image

import (
	"os"
	"path/filepath"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer"
)

func TestArguments_AnEmptyEntrypointIsNone(t *testing.T) {
	settings := &runSettings{Entrypoint: []string{""}, Cmd: []string{"/bin/sh", "-c", "echo served"}}
	plan := &isolation.Plan{}
	require.NoError(t, arguments(&offer.Command{}, plan, settings))
	require.Equal(t, settings.Cmd, plan.Argv)
	require.NoError(t, arguments(&offer.Command{Arguments: []string{"id"}}, plan, settings))
	require.Equal(t, []string{"id"}, plan.Argv)

	settings.Cmd = nil
	require.ErrorContains(t, arguments(&offer.Command{}, plan, settings), "no entrypoint or command")
}

func TestIsolator_MakesTheImagesVolumes(t *testing.T) {
	both(t, func(t *testing.T, change func(*Config)) {
		i := newIsolator(t, change)
		outside := t.TempDir()
		m := makeImage(func(c *ocispec.Image, _ *ocispec.Manifest) {
			c.Config.Volumes = map[string]struct{}{"/data": {}, "relative/": {}, "/has": {}, "/file": {}, "/link/new": {}, "/out/x": {}, "/app.conf": {}}
		}, archive("has/", "has/kept k", "file f", "link -> /has", "out -> "+outside))
		spec := isolationtest.Spec(t, "c", "true")
		spec.Image = &offer.Image{Reference: "layout:" + layoutOf(t, map[string]*made{"latest": m})}
		plan := &isolation.Plan{Mounts: []isolation.Mount{{Target: "/app.conf", Secret: []byte("a file")}}}

		require.NoError(t, i.Provide(ctx, spec, plan))
		got := tree(t, plan.Rootfs)
		require.NoError(t, i.Cleanup(ctx, "c"))
		require.Equal(t, []string{"data/", "file f", "has/", "has/kept k", "has/new/", "link -> /has", "out -> " + outside, "relative/", "srv/"}, got)
		require.NoDirExists(t, filepath.Join(outside, "x"))
	})
}

func TestIsolator_KeepsTheImagesPort(t *testing.T) {
	i := newIsolator(t, nil)
	server := makeImage(func(c *ocispec.Image, _ *ocispec.Manifest) { c.Config.Env = []string{"PORT=3000"} }, archive("file x"))
	layout := "layout:" + layoutOf(t, map[string]*made{"latest": server})
	mapped := []offer.PortMapping{{Host: 31000, Container: 3000}}
	for name, c := range map[string]struct {
		network    offer.Network
		ports      []offer.PortMapping
		port, also string
		want       string
	}{
		"Mapped":          {offer.NetworkBridge, mapped, "31000", "A", "3000"},
		"MappedSecond":    {offer.NetworkBridge, []offer.PortMapping{{Host: 31000, Container: 31000}, {Host: 31001, Container: 3000}}, "31000", "A", "3000"},
		"NotMapped":       {offer.NetworkBridge, []offer.PortMapping{{Host: 31000, Container: 31000}}, "31000", "A", "31000"},
		"AppSetsAnother":  {offer.NetworkBridge, mapped, "8080", "A", "8080"},
		"AppSetsHostPort": {offer.NetworkBridge, mapped, "31000", "MARATHON_APP_SETS_PORT", "31000"},
		"HostNetwork":     {offer.NetworkHost, mapped, "31000", "A", "31000"},
	} {
		t.Run(name, func(t *testing.T) {
			spec := isolationtest.Spec(t, name, "true")
			spec.Image, spec.Network, spec.Ports = &offer.Image{Reference: layout}, c.network, c.ports
			spec.Command.Environment = []offer.Variable{{Name: "PORT", Value: c.port}, {Name: "PORT0", Value: "31000"}, {Name: c.also, Value: "true"}}
			plan := &isolation.Plan{Environment: []string{"PORT=" + c.port}}
			require.NoError(t, i.Provide(ctx, spec, plan))
			require.NoError(t, i.Cleanup(ctx, name))

			require.Equal(t, c.want, plan.Getenv("PORT"))
			if c.want == "3000" {
				stderr, _ := os.ReadFile(filepath.Join(spec.Sandbox, "stderr"))
				require.Empty(t, string(stderr))
			}
		})
	}
}
