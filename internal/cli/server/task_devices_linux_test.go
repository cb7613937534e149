package server

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/process"
)

func TestDeviceFlags(t *testing.T) {
	var cfg process.Config
	require.NoError(t, (&deviceFlags{paths: []string{"/dev/nul?"}, lockedMB: defaultLockedMB}).configure(&cfg))
	assert.Equal(t, process.Config{Devices: []isolation.Device{{Path: "/dev/null", Major: 1, Minor: 3}}}, cfg)

	for _, path := range []string{"", "/dev/nosuch", "/dev/[", t.TempDir()} {
		assert.ErrorContains(t, (&deviceFlags{paths: []string{path}}).configure(&cfg), "task-devices", path)
	}
	assert.True(t, isGPU("/dev/nvidia12"))
	assert.False(t, isGPU("/dev/nvidia-fs0"))
	for _, mb := range []int64{0, -2, maxLockedMB + 1} {
		assert.ErrorContains(t, (&deviceFlags{lockedMB: mb}).configure(&cfg), "-1 for no limit", mb)
	}
}
