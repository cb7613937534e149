package cgrouptree

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
)

func TestPeakRSS_IsTheHighestSample(t *testing.T) {
	f, root := second(t)
	spec := sizedSpec(t, "c", nil)
	first := f.isolator()
	require.NoError(t, first.Prepare(ctx, spec, &isolation.Plan{}))
	restarted := f.isolator()
	require.NoError(t, restarted.Recover(ctx, []isolation.Recovered{{Spec: spec}}))
	for _, i := range []*Isolator{first, restarted} {
		for _, anon := range []string{"100", "300", "200"} {
			f.put(filepath.Join(root, "meros", "s.c", "memory.stat"), "anon "+anon+"\ninactive_file 9000\n")
			_, err := i.Resample("c", isolation.Usage{})
			require.NoError(t, err)
		}
		require.EqualValues(t, 300, i.PeakRSS("c"))
	}
	require.NoError(t, restarted.Cleanup(ctx, "c"))
	require.Empty(t, restarted.rssPeaks.bytes)
}
