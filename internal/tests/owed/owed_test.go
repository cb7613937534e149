package owed

import (
	"flag"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// sample is how many worlds the plain tier plays.
const sample = 40

var (
	firstSeed = flag.Uint64("owed.seed", 1, "the seed of the first world")
	seeds     = flag.Int("owed.seeds", sample, "how many worlds to play")
	worldFile = flag.String("owed.world", "", "play only the world in this file, and print its log")
	shrinks   = flag.Int("owed.shrink", 1, "how many failing worlds of each rule to shrink and print")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // a world is small, and makes much garbage
	m.Run()
}

// judge plays a world under all rules.
func judge(w *world) *run {
	r := play(w, nil)
	if r.failed == nil && w.seed%8 == 0 { // it doubles the cost
		r.failed = checkIdleLimit(r)
	}
	return r
}

func describeFailure(r *run) string {
	return r.failed.String() + "\n\n" + r.w.String() + "\n" + r.report()
}

// The search for victims is greedy, so a campaign may miss a set of several victims once in so many worlds.
const worldsPerMiss = 500

// tolerated reports whether a campaign of so many worlds, with so many misses so far, may ignore a failure.
func (f *failure) tolerated(worlds, missed int) bool {
	return f.rule == "owed" && strings.Contains(f.text, severalVictims) && missed < worlds/worldsPerMiss
}

// playCampaign judges the worlds of the chosen seeds, and returns the sum of their tallies.
func playCampaign(t *testing.T, generate func(seed uint64) *world) tally {
	sum, failures := tally{}, map[string]int{}
	missed := 0
	for seed := *firstSeed; seed < *firstSeed+uint64(*seeds); seed++ {
		r := judge(generate(seed))
		sum.add(r.tally)
		if r.failed == nil {
			continue
		}

		if r.failed.tolerated(*seeds, missed) {
			missed++
			t.Logf("seed %d misses a set of victims: %v", seed, r.failed)
			continue
		}

		rule := r.failed.rule
		failures[rule]++
		if *shrinks == 0 && *seeds == 1 {
			t.Errorf("seed %d:\n%s", seed, describeFailure(r))
			continue
		}
		if failures[rule] > *shrinks {
			t.Errorf("seed %d: %v", seed, r.failed)
			continue
		}
		small := shrink(r.w, func(w *world) bool {
			again := judge(w).failed
			return again != nil && again.rule == rule
		})
		t.Errorf("seed %d, shrunk; save the world and pass it to -owed.world:\n%s", seed, describeFailure(judge(small)))
	}
	t.Logf("%d worlds; %d tolerated misses; failures by rule: %v\n%v", *seeds, missed, failures, sum)
	return sum
}

func TestWorlds(t *testing.T) {
	sum := playCampaign(t, generate)
	if *seeds >= sample && sum[listing{}] == 0 {
		t.Error("no role has waited for its guarantee")
	}
	for g := range byPriority + 1 {
		if *seeds >= sample && sum[kill(g)] == 0 {
			t.Errorf("no world has preempted on ground %d", g)
		}
	}
}

// The worlds in testdata once broke a rule.
func TestSavedWorlds(t *testing.T) {
	files, err := filepath.Glob("testdata/*.world")
	require.NoError(t, err)
	if *worldFile != "" {
		files = []string{*worldFile}
	}

	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			r := judge(readWorld(t, file))
			if r.failed != nil {
				t.Error(describeFailure(r))
			} else if *worldFile != "" {
				t.Logf("\n%s%v", r.report(), r.tally)
			}
		})
	}
}

func readWorld(t *testing.T, file string) *world {
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	w, err := parseWorld(string(text))
	require.NoError(t, err)
	require.True(t, w.playable(), "%s has a line without a size, a count or a name", file)
	return w
}
