package cgrouptree

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/offer/resource"
)

func TestUsage_QuotaAndThrottledTime(t *testing.T) {
	for version, stat := range map[int]string{1: "throttled_time 2500000000\n", 2: "throttled_usec 2500000\n"} {
		f := newFake(t)
		root := f.mount(version, "rw", "cpu")
		f.mount(3-version, "rw", "memory", "pids")
		i := f.isolator()
		spec := isolationtest.Spec(t, "c", "true")
		spec.Resources = resource.Must("cpus:1.5;mem:64")
		require.NoError(t, i.Prepare(t.Context(), spec, &isolation.Plan{}))
		f.put(filepath.Join(root, "meros", "s.c", "cpu.stat"), stat)

		u, err := i.Usage(t.Context(), "c")
		require.NoError(t, err)
		require.Equal(t, []float64{1.5, 2.5}, []float64{u.CPULimit, u.CPUThrottledTime}, "version %d", version)
	}
}
