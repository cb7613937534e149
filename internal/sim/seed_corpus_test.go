package sim_test

import (
	"bytes"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/plants"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// near is how many seeds after the stored one are tried: a change of the world gives another run to each, and most bugs are found by many.
const near = 100

// A checker that finds nothing is worth nothing: each planted bug is found by the seed that is stored for it, or by one nearby where the world
// has changed since, under the number of the rule that it breaks; and without the bug the same seed is sound.
func TestEachPlantedBugIsFoundByItsSeed(t *testing.T) {
	t.Parallel()
	f, err := os.Open("testdata/bank.txt")
	require.NoError(t, err)
	defer func() { require.NoError(t, f.Close()) }()
	bank, err := sim.ReadBank(f, plants.All)
	require.NoError(t, err)
	var names []string
	for _, s := range bank {
		names = append(names, s.Config.Plant.Name)
	}
	require.Equal(t, plants.Names(), names, "go run ./internal/sim/simulate -bank -rewrite")
	require.GreaterOrEqual(t, len(names), 40)

	if !testenv.Thorough(t) {
		bank = sampleOf(bank)
	}
	var controls sync.Map // many bugs share a scenario, which runs without a bug only once
	for _, s := range bank {
		t.Run(s.Config.Plant.Name, func(t *testing.T) {
			t.Parallel()
			for k := range uint64(near) {
				cfg := s.Config
				cfg.Seed += k
				cfg.Plant = plants.All[cfg.Plant.Name]()
				r := sim.Run(cfg)
				if !r.Breaks() {
					t.Logf("seed %d does not find it any more", cfg.Seed)
					continue
				}
				t.Log(r.Violation)
				cfg.Plant = nil
				control := sim.Report{Config: cfg}
				if _, taken := controls.LoadOrStore(control.Scenario(), true); taken {
					return
				}
				clean := sim.Run(cfg)
				require.Nil(t, clean.Violation, "seed %d without the bug\n%s", cfg.Seed, clean.Scenario())
				return
			}
			t.Fatalf("not found: go run ./internal/sim/simulate -bank -rewrite -plants %s", s.Config.Plant.Name)
		})
	}
}

// sampleOf returns one bug for each rule that the smallest worlds can break.
func sampleOf(bank []sim.Stored) (sample []sim.Stored) {
	const smallest = 12 // tasks
	sampled := map[string]bool{}
	for _, s := range bank {
		if s.Config.Tasks <= smallest && !sampled[s.Rule] {
			sampled[s.Rule] = true
			sample = append(sample, s)
		}
	}
	return sample
}

func TestABankIsReadAsItIsWritten(t *testing.T) {
	cfg := sim.BankConfig(7)
	cfg.Plant = plants.LyingDisk()
	stored := []sim.Stored{{Rule: "S4", Config: cfg}, {Rule: "T1", Config: cfg}}
	var first, second bytes.Buffer
	require.NoError(t, sim.WriteBank(&first, stored))
	read, err := sim.ReadBank(bytes.NewReader(first.Bytes()), plants.All)
	require.NoError(t, err)
	require.Len(t, read, 2)
	require.Equal(t, cfg.Seed, read[1].Config.Seed)
	require.Equal(t, cfg.Faults, read[1].Config.Faults)
	require.NoError(t, sim.WriteBank(&second, read))
	require.Equal(t, first.String(), second.String())
	for _, text := range []string{"plant nothing; rule T1", "plant lying-disk", "plant lying-disk; rule T4", "plant lying-disk; rule T1; color red"} {
		_, err := sim.ReadBank(strings.NewReader("# none\n"+text), plants.All)
		require.ErrorContains(t, err, "line 2", text)
	}
}
