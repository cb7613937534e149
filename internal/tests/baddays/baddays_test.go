package baddays

import (
	"flag"
	"maps"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	firstSeed = flag.Uint64("baddays.seed", 1, "the seed of the first world")
	seeds     = flag.Uint64("baddays.seeds", 10, "how many worlds to play; a single one prints its log")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // a world is small, and makes much garbage
	m.Run()
}

func TestWorlds(t *testing.T) {
	require.Positive(t, *seeds, "-baddays.seeds")
	failed := 0
	byRule, excuses := map[string]int{}, map[string]int{}
	for i := range *seeds {
		seed := *firstSeed + i
		r := play(t, generate(seed))
		if *seeds == 1 {
			t.Log("\n" + r.report())
		}
		for why := range r.excuses {
			excuses[why]++
		}
		if r.broken != "" {
			failed++
			byRule[r.broken]++
			t.Errorf("seed %d: %s", seed, r.failure)
		}
	}

	for _, why := range slices.Sorted(maps.Keys(excuses)) {
		t.Logf("excused in %d worlds: %s", excuses[why], why)
	}
	t.Logf("%d of %d worlds from seed %d failed (%.1f %%); by rule: %v",
		failed, *seeds, *firstSeed, 100*float64(failed)/float64(*seeds), byRule)
}

func TestWorlds_Repeat(t *testing.T) {
	for i := range max(*seeds/5, 1) {
		seed := *firstSeed + i
		first, second := play(t, generate(seed)), play(t, generate(seed))
		require.Equal(t, first.log, second.log, "seed %d", seed)
		require.Equal(t, first.cluster.Hash(), second.cluster.Hash(), "seed %d", seed)
	}
}
