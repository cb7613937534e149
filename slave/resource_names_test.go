package slave

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestResourceNames_Similar(t *testing.T) {
	for name, want := range map[string]string{"cpu": "cpus", "CPUs": "cpus", "cpsu": "cpus", "memory": "mem", "RAM": "mem", "disks": "disk",
		"dsk": "disk", "port": "ports", "gpu": "gpus", "cpus": "", "gpus": "", "tpus": "", "licenses": "", "x": ""} {
		require.Equal(t, want, similarStandardResource(name), name)
	}
}

func TestResourceNames_Warning(t *testing.T) {
	var log bytes.Buffer
	resources, err := resource.Parse("cpu:1;memory:100;licenses:2")
	require.NoError(t, err)
	_, err = Config{WorkDir: t.TempDir(), Resources: resources, Logger: slog.New(slog.NewTextHandler(&log, nil))}.detectResources()
	require.NoError(t, err)
	require.Contains(t, log.String(), "resource=cpu did_you_mean=cpus")
	require.Contains(t, log.String(), "resource=memory did_you_mean=mem")
	require.NotContains(t, log.String(), "licenses")
}
