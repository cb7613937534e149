package sim_test

import (
	"math/bits"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/plants"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/resource"
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // worlds are short-lived garbage
	os.Exit(m.Run())
}

// tier picks the value for plain `go test` or for the integration tests.
func tier[T any](t testing.TB, plain, integration T) T {
	if testenv.Thorough(t) {
		return integration
	}
	return plain
}

func run(t *testing.T, cfg sim.Config) *sim.Report {
	t.Helper()
	r := sim.Run(cfg)
	if r.Violation != nil {
		cfg.Keep = 60 // formatting a trace is slow, so only a failure is repeated with one
		t.Fatalf("%s\n%v\n%s", strings.Join(sim.Run(cfg).Trace, "\n"), r.Violation, r.Scenario())
	}
	return r
}

func TestNothingIsLostUnderFaultsAndAllWorldsConverge(t *testing.T) {
	t.Parallel()
	campaign := tier[uint64](t, 12, 48)
	var sum sim.Counts
	for seed := uint64(1); seed <= campaign; seed++ {
		c := run(t, sim.SmallConfig(seed)).Counts
		sum.Reigns += c.Reigns
		sum.Deposed += c.Deposed
		sum.Unknown += c.Unknown
		sum.SlaveCrashes += c.SlaveCrashes
		sum.FrameworkCrashes += c.FrameworkCrashes
		sum.Cuts += c.Cuts
		sum.Partitions += c.Partitions
		sum.Launched += c.Launched
		sum.Started += c.Started
	}
	t.Logf("%+v", sum)
	for what, n := range map[string]int{"reigns": sum.Reigns, "leaders deposed": sum.Deposed, "unknown outcomes": sum.Unknown,
		"slave crashes": sum.SlaveCrashes, "framework crashes": sum.FrameworkCrashes, "cuts": sum.Cuts, "partitions": sum.Partitions,
		"tasks launched": sum.Launched, "processes started": sum.Started} {
		require.Positive(t, n, "the faults do not bite: no %s in %d seeds", what, campaign)
	}
}

func TestTheSameSeedGivesTheSameTrace(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	for _, seed := range []uint64{1, 2, 3, 12} {
		for _, cfg := range []sim.Config{sim.SmallConfig(seed), sim.LongConfig(seed, 3, 10, 3, 40, 0.5)} {
			again, other := cfg, cfg
			again.Keep, again.CheckEvery = 100, 1 // how closely one looks changes nothing
			other.Seed += 100
			a, b := sim.Run(cfg), sim.Run(again)
			require.Equal(t, a.Hash, b.Hash, "seed %d", seed)
			require.Equal(t, a.Steps, b.Steps)
			require.NotEqual(t, a.Hash, sim.Run(other).Hash)
		}
	}
}

// quickRegressions are the plain tier's sample. Most others take seconds.
var quickRegressions = []string{
	"testdata/regress/a_repeated_accept_buried_what_ran.txt",
	"testdata/regress/a_reservation_used_up_the_headroom.txt",
	"testdata/regress/a_revival_under_way_was_lost.txt",
	"testdata/regress/a_slave_did_not_know_yet_what_its_disk_held.txt",
	"testdata/regress/a_task_that_is_not_written_ran_ahead_of_its_volume.txt",
}

// Scenarios of bugs that were found: each has failed once and never fails again.
func TestWhatWasFoundOnceStaysFixed(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/regress/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	if !testenv.Thorough(t) {
		files = quickRegressions
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			f, err := os.Open(file)
			require.NoError(t, err)
			defer func() { require.NoError(t, f.Close()) }()
			cfg, err := sim.ParseScenario(f, plants.All)
			require.NoError(t, err)
			t.Parallel()
			run(t, cfg)
		})
	}
}

func TestASeedThatFailsShrinksToAScenarioThatFailsForTheSameReason(t *testing.T) {
	testenv.Integration(t) // slow
	cfg := sim.SmallConfig(3)
	cfg.Rounds, cfg.Plant = 2, plants.LyingDisk()
	r := sim.Run(cfg)
	for cfg.Seed < 20 && r.Violation == nil {
		cfg.Seed++
		r = sim.Run(cfg)
	}
	require.NotNil(t, r.Violation, "the checkers do not notice a disk that lies")
	small := sim.Shrink(r, 80)
	require.NotNil(t, small.Violation)
	require.Less(t, bits.OnesCount64(uint64(small.Config.Faults)), bits.OnesCount64(uint64(r.Config.Faults)))
	require.LessOrEqual(t, small.Config.Slaves, r.Config.Slaves)
	text := small.Scenario()
	read, err := sim.ParseScenario(strings.NewReader(text), plants.All)
	require.NoError(t, err)
	again := sim.Run(read)
	require.NotNil(t, again.Violation, "the scenario does not fail:\n%s", text)
	require.Equal(t, r.Violation.Rule, again.Violation.Rule)
	require.Equal(t, small.Hash, again.Hash)
}

func TestAScenarioSaysWhatSlavesHaveAndHowLongTasksRun(t *testing.T) {
	cfg := sim.SmallConfig(2)
	plain := run(t, cfg).Scenario()
	cfg.Resources, cfg.Lasting = resource.Must("cpus:2.5;mem:1024;disk:4096;ports:[31000-31009,32000-32009]"), 2*time.Minute
	r := run(t, cfg)
	require.Equal(t, time.Hour+8*time.Minute, r.Config.Patience, "tasks that run long leave no less time than others")
	read, err := sim.ParseScenario(strings.NewReader(r.Scenario()), plants.All)
	require.NoError(t, err)
	require.Equal(t, r.Hash, run(t, read).Hash, r.Scenario())
	for _, key := range []string{"resources", "lasting", "patience"} {
		require.Contains(t, r.Scenario(), "\n"+key+" ")
		require.NotContains(t, plain, key, "what is as always is not said")
	}
}

func TestLeadersOfALargeWorldLastLongerThanInAStorm(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	cfg := sim.LongConfig(2, 3, 200, 2, 100, 0.1)
	cfg.Swarm, cfg.Faults, cfg.FaultEvery = false, sim.FaultPoint|sim.FaultDepose|sim.FaultCorrupt, 2*time.Minute
	large := run(t, cfg)
	require.Greater(t, large.Counts.Reigns, 1)
	require.Greater(t, large.Counts.Started, 150)
	read, err := sim.ParseScenario(strings.NewReader(large.Scenario()), plants.All)
	require.NoError(t, err)
	require.Equal(t, large.Hash, run(t, read).Hash, "its scenario has its scale")

	cfg.Scale = 1
	require.Greater(t, run(t, cfg).Counts.Reigns, 2*large.Counts.Reigns)
}

func TestAScenarioThatIsNotOneIsRefused(t *testing.T) {
	for _, text := range []string{"seed x", "masters 3.5", "faults delay,rain", "plant nothing", "color red", "trouble 7", "resources cpus:", "lasting 3"} {
		_, err := sim.ParseScenario(strings.NewReader("# a comment\n\n"+text), plants.All)
		require.ErrorContains(t, err, "line 3", text)
	}
}

func TestFaultsAreReadAsTheyAreWritten(t *testing.T) {
	for _, f := range []sim.Fault{0, sim.FaultDelay, sim.FaultOperator | sim.FaultJump, sim.AllFaults} {
		read, err := sim.ParseFaults(f.String())
		require.NoError(t, err)
		require.Equal(t, f, read, "%s", f)
	}
}

func TestAWorldWithoutFaultsHasNone(t *testing.T) {
	cfg := sim.LongConfig(5, 3, 5, 2, 20, 1)
	cfg.Faults = sim.NoFaults
	r := run(t, cfg)
	require.Zero(t, r.Faults)
	require.Greater(t, r.Time, 50*time.Minute)
}

func TestSlowWorldsConverge(t *testing.T) {
	t.Parallel()
	for seed := range tier[uint64](t, 2, 8) {
		cfg := sim.SmallConfig(seed + 1)
		cfg.Slow, cfg.Wire = true, true
		require.Positive(t, run(t, cfg).Counts.Started)
	}
}

// A slave passes on an executor's repeats of TASK_RUNNING before they are on disk.
func TestRepeatsOfRunning_ArriveInOrder(t *testing.T) {
	t.Parallel()
	for seed := range tier[uint64](t, 12, 48) {
		cfg := sim.SmallConfig(seed + 1)
		cfg.Rich, cfg.Repeats = true, true
		run(t, cfg)
	}
}
