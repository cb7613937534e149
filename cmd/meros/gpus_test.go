package main

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

// writeCDISpec describes three GPUs whose nodes are dir/gpuN. The first has the same path in a
// container, as a task without an image needs; the others are at /dev/gpuN.
func writeCDISpec(t *testing.T, dir string) {
	spec := fmt.Sprintf(`cdiVersion: 0.6.0
kind: example.com/gpu
containerEdits:
  env: [DRIVER=550]
  mounts: [{hostPath: %[1]s/libgpu.so.550, containerPath: %[1]s/libgpu.so.550, options: [ro, bind]}]
devices:
- {name: "0", containerEdits: {deviceNodes: [{path: %[1]s/gpu0}]}}
- {name: "1", containerEdits: {deviceNodes: [{path: /dev/gpu1, hostPath: %[1]s/gpu1}]}}
- {name: "2", containerEdits: {deviceNodes: [{path: /dev/gpu2, hostPath: %[1]s/gpu2}]}}
`, dir)
	require.NoError(t, os.WriteFile(dir+"/gpus.yaml", []byte(spec), 0o644))
	require.NoError(t, os.WriteFile(dir+"/libgpu.so.550", []byte("driver\n"), 0o644))
	require.NoError(t, os.Symlink("libgpu.so.550", dir+"/libgpu.so.1"))
}

func TestGPUFlags(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir()}
	writeCDISpec(t, dirs[0])
	for _, c := range []struct {
		flags           gpuFlags
		resources, want string // want is the devices, or the error
	}{
		{gpuFlags{}, "cpus:1", ""},
		{gpuFlags{dirs: dirs}, "gpus:3", "example.com/gpu=0 example.com/gpu=1 example.com/gpu=2"},
		{gpuFlags{dirs, []string{"example.com/gpu=2"}}, "gpus:1", "example.com/gpu=2"},
		{gpuFlags{dirs: dirs}, "cpus:1", "must come with gpus in --resources"},
		{gpuFlags{dirs: dirs}, "gpus:4", `--resources "gpus:4": must not have more GPUs than the 3 CDI devices`},
		{gpuFlags{dirs: []string{t.TempDir()}}, "gpus:1", "more GPUs than the 0 CDI devices"},
		{gpuFlags{dirs, []string{"example.com/gpu=7"}}, "gpus:1", `no CDI spec has the device "example.com/gpu=7"`},
	} {
		cfg, err := c.flags.config(resource.Must(c.resources), slog.New(slog.DiscardHandler))
		if err != nil {
			require.NotEmpty(t, c.want, err)
			require.ErrorContains(t, err, c.want)
		} else {
			require.Equal(t, c.want, strings.Join(cfg.Devices, " "))
		}
	}
}
