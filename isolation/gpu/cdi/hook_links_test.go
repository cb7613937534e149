package cdi

import (
	"os"
	"path"
	"testing"

	oci "github.com/opencontainers/runtime-spec/specs-go"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/gpu"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestTritonFindsLibcuda(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(dir+"/gpu.yaml", []byte(`cdiVersion: 0.6.0
kind: nvidia.com/gpu
devices: [{name: "0", containerEdits: {env: [A=b]}}]
containerEdits:
  mounts: [{hostPath: /made/up/libcuda.so.550, containerPath: /made/up/libcuda.so.550, options: [ro]}]
  hooks:
  - hookName: createContainer
    path: /usr/bin/false
    args: [hook, create-symlinks, --link, "libcuda.so.1::/made/up/libcuda.so", --link, "libcuda.so.550::/made/up/libcuda.so.1",
      --link, "/not/mounted::/made/up/other", --link, "loop::/made/up/loop"]
`), 0o644))
	cfg, err := Load([]string{dir}, nil)
	require.NoError(t, err)
	cfg.Dir = t.TempDir()
	i, err := gpu.New(cfg)
	require.NoError(t, err)
	prepare := func(image *offer.Image, environment ...string) (targets []string, tritonPath string) {
		plan := &isolation.Plan{Environment: environment}
		require.NoError(t, i.Prepare(t.Context(), &isolation.Spec{Container: "c", Image: image, Resources: resource.Must("gpus:1")}, plan))
		for _, m := range plan.Mounts {
			require.Equal(t, "/made/up/libcuda.so.550", m.Source)
			require.True(t, m.ReadOnly)
			targets = append(targets, path.Base(m.Target))
		}
		return targets, plan.Getenv("TRITON_LIBCUDA_PATH")
	}
	targets, tritonPath := prepare(&offer.Image{})
	require.Equal(t, []string{"libcuda.so.550", "libcuda.so", "libcuda.so.1"}, targets)
	require.Equal(t, "/made/up", tritonPath)
	_, tritonPath = prepare(&offer.Image{}, "TRITON_LIBCUDA_PATH=/own")
	require.Equal(t, "/own", tritonPath)
	targets, tritonPath = prepare(nil)
	require.Empty(t, targets, "the host has no mount points for them")
	require.Empty(t, tritonPath)
}

func FuzzHookLinks(f *testing.F) {
	f.Add("a::/lib/b", "--link=/lib/b::/c")
	f.Fuzz(func(t *testing.T, a, b string) {
		links := hookLinks([]oci.Hook{{Args: []string{"create-symlinks", a, b}}})
		for _, m := range linkMounts(links, []isolation.Mount{{Source: "/host", Target: "/lib/a"}}) {
			require.Equal(t, "/host", m.Source)
			require.True(t, path.IsAbs(m.Target))
		}
	})
}
