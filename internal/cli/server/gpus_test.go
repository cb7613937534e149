package server

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestGPUFlags(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir()}
	require.NoError(t, os.WriteFile(dirs[0]+"/gpus.yaml", []byte(`cdiVersion: 0.6.0
kind: example.com/gpu
devices:
- {name: "0", containerEdits: {deviceNodes: [{path: /dev/gpu0}]}}
- {name: "1", containerEdits: {deviceNodes: [{path: /dev/gpu1}]}}
- {name: "2", containerEdits: {deviceNodes: [{path: /dev/gpu2}]}}
`), 0o644))
	for _, c := range []struct {
		flags           gpuFlags
		resources, want string // want is the devices, or the error
	}{
		{gpuFlags{}, "cpus:1", ""},
		{gpuFlags{dirs: dirs}, "gpus:3", "example.com/gpu=0 example.com/gpu=1 example.com/gpu=2"},
		{gpuFlags{dirs: dirs, devices: []string{"example.com/gpu=2"}}, "gpus:1", "example.com/gpu=2"},
		{gpuFlags{dirs: dirs}, "cpus:1", "must come with gpus in --resources"},
		{gpuFlags{dirs: dirs}, "gpus:4", `--resources "gpus:4": must not have more GPUs than the 3 CDI devices`},
		{gpuFlags{dirs: []string{t.TempDir()}}, "gpus:1", "more GPUs than the 0 CDI devices"},
		{gpuFlags{dirs: dirs, devices: []string{"example.com/gpu=7"}}, "gpus:1", `no CDI spec has the device "example.com/gpu=7"`},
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

func TestGPUFlags_Discover(t *testing.T) {
	f := gpuFlags{dirs: []string{t.TempDir()}}
	withCard := fstest.MapFS{"bus/pci/devices/0000:00:1e.0/vendor": {Data: []byte("0x10de\n")}}
	_, err := f.discover(1, fstest.MapFS{})
	require.NoError(t, err, "nothing to wait for")
	_, err = f.discover(1, withCard)
	require.ErrorContains(t, err, "describe 0 of 1")

	spec := `{cdiVersion: 0.6.0, kind: example.com/gpu, devices: [{name: "0", containerEdits: {env: [A=b]}}]}`
	require.NoError(t, os.WriteFile(f.dirs[0]+"/gpus.yaml", []byte(spec), 0o644))
	_, err = f.discover(2, withCard)
	require.ErrorContains(t, err, "describe 1 of 2")
	cfg, err := f.discover(1, withCard)
	require.NoError(t, err)
	require.Equal(t, []string{"example.com/gpu=0"}, cfg.Devices)
}
