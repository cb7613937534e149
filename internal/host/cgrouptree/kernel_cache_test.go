package cgrouptree

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
)

func TestUsage_CountsCachedNamesAsCache(t *testing.T) {
	for version, files := range map[int]map[string]string{
		1: {"memory.stat": "total_inactive_file 100\n", "memory.kmem.usage_in_bytes": "5000\n"},
		2: {"memory.stat": "inactive_file 100\nslab_reclaimable 5000\nslab_unreclaimable 7\n"},
	} {
		f := newFake(t)
		root := f.mount(version, "rw", cpu, memory, pids)
		i := f.isolator()
		require.NoError(t, i.Prepare(ctx, sizedSpec(t, "c", nil), &isolation.Plan{}))
		for name, text := range files {
			f.put(filepath.Join(root, "meros", "s.c", name), text)
		}
		u, err := i.Resample("c", isolation.Usage{})
		require.NoError(t, err)
		assert.EqualValues(t, 5100, u.CacheBytes, "version %d", version)
	}
}
