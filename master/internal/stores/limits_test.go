package stores

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
)

func TestStoreLimits(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	var use registry.StoreUse
	free := int64(100 * gib)
	l := &Limiter{maxSnapshot: 4 * gib, budget: 1 << 40, files: NewValues(t.TempDir(), 0).Files,
		use: func() registry.StoreUse { return use }, space: func(string) (int64, int64) { return free, 200 * gib }}
	// expect checks the limits of a submission and of accepted work, in MiB.
	expect := func(admitted, accepted int64, why string) {
		t.Helper()
		now := l.compute(l.smallestRoom(), use)
		got := [2]int64{now.Apply(&message.CommitStore{Admits: true}, 0).Limit / mib, now.Apply(&message.CommitStore{}, 0).Limit / mib}
		require.Equal(t, [2]int64{admitted, accepted}, got, why)
	}
	expect(240, 256, "the other masters are not known")
	l.Observe([]masterhttp.Room{{Capacity: 10 * gib}, {}}, true)
	expect(240, 256, "one has no value files")
	l.Observe([]masterhttp.Room{{Capacity: gib}}, true)
	expect(720, 768, "the smallest disk")
	l.Observe([]masterhttp.Room{{Capacity: 10 * gib}}, true)
	use = registry.StoreUse{Bytes: 2 * gib, Largest: 2 * gib}
	expect(2640, 2816, "MaxSnapshot")

	free = 3 * gib
	expect(0, 2304, "a full disk")
	require.Equal(t, "master-disk-low", l.Problems()[0].Code)
	free, l.budget = 100*gib, 1<<40
	l.Observe([]masterhttp.Room{{Capacity: 10 * gib, LowMemory: true}}, true)
	expect(16, 2304, "another master is short of memory")

	l.Observe([]masterhttp.Room{{}}, true)
	l.BeginEpoch()
	expect(0, 2304, "a master has come back without value files")

	l.Observe([]masterhttp.Room{{Capacity: 10 * gib}}, false)
	expect(2640, 2816, "a backlog takes work while a master is down")
	use = registry.StoreUse{Bytes: 100 * mib, Largest: 100 * mib}
	l.BeginEpoch()
	expect(240, 256, "limits do not rise while a master has never reported")
	l.each = 100 * mib
	require.EqualValues(t, 100*mib, l.compute(l.smallestRoom(), use).each, "a setting holds")
}
