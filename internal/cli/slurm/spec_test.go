package slurm

import (
	"encoding/json"
	"math"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// A job may wait through an upgrade, with its spec in the launcher's store.
func TestSpec_StoredFormat(t *testing.T) {
	stored, err := os.ReadFile("testdata/spec-gpus.json")
	require.NoError(t, err)
	want := spec{Tasks: []int{2, 1}, CPUs: []int{4, 2}, Output: "out-%j", Umask: 0o022,
		GPUs: []int{2, 1}, GPUType: "a100", Masters: []string{"127.0.0.1:5050"}}
	var got spec
	require.NoError(t, json.Unmarshal(stored, &got))
	require.Equal(t, want, got)
}

func TestSpec_StoredThreadsAndLimits(t *testing.T) {
	stored, err := os.ReadFile("testdata/spec-threads.json")
	require.NoError(t, err)
	want := spec{Tasks: []int{2, 1}, CPUs: []int{4, 2}, Umask: 0o022, Threads: []int{4, 2},
		SoftLimits: softLimits{Stack: math.MaxUint64, Core: 102400}, Masters: []string{"127.0.0.1:5050"}}

	var got spec
	require.NoError(t, json.Unmarshal(stored, &got))
	require.Equal(t, want, got)
}
