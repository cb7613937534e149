package cgrouptree

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
)

// countedKernel counts the removals that the fake refuses too.
type countedKernel struct {
	*fake
	refused int
}

func (k *countedKernel) rmdir(path string) error {
	err := k.fake.rmdir(path)
	if err != nil {
		k.refused++
	}
	return err
}

// The budgets are 5 % above what a container takes. Raising one needs its reason in the commit.
func TestStartCost_CgroupChanges(t *testing.T) {
	for version, budget := range map[int]int{1: 31, 2: 12} {
		f := newFake(t)
		var mounts []string
		if version == 2 {
			mounts = append(mounts, f.mount(2, "rw", cpu, memory, pids))
		} else {
			for _, controller := range []string{cpu, cpuacct, memory, devices, freezer, pids} {
				mounts = append(mounts, f.mount(1, "rw", controller))
			}
		}
		i, k := f.isolator(), &countedKernel{fake: f}
		require.NoError(t, i.Prepare(ctx, isolationtest.Spec(t, "other", "true"), &isolation.Plan{}))
		f.taken()
		i.kernel = k

		require.NoError(t, i.Prepare(ctx, isolationtest.Spec(t, "c", "true"), &isolation.Plan{}))
		require.NoError(t, i.Kill(ctx, "c"))
		require.NoError(t, i.Cleanup(ctx, "c"))
		changes := f.taken()
		assert.LessOrEqual(t, len(changes)+k.refused, budget, "version %d: %q and %d refused", version, changes, k.refused)

		require.NoError(t, i.Cleanup(ctx, "other"))
		for _, mount := range mounts {
			require.NoDirExists(t, mount+"/meros", "the last container removes the root")
		}
	}
}
