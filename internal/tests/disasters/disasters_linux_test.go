//go:build integration

package disasters

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/netns"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

var (
	firstSeed     = flag.Uint64("seed", 0, "play the histories from this seed on, in place of the fixed ones")
	seedCount     = flag.Uint64("seeds", 1, "with -seed: how many")
	script        = flag.String("history", "", "play only this history, as a failure prints it")
	onlySnapshots = flag.Bool("snapshots", false, "save snapshots in place of backups, for a release without meros backup")
	soak          = flag.Bool("soak", false, "play the further fixed histories, in place of the first ones")
	shrinks       = flag.Bool("shrink", false, "shrink a history that fails; that takes minutes")
	atOnce        = flag.Int("at-once", harness.Limit(), "how many histories run side by side")
	wait          = flag.Duration("wait", 2*testenv.Timeout, "how long a cluster may take to do what is expected")
	logSize       = flag.Int("logs", 600, "how many bytes of each node's log a failure prints")
)

// fixedScripts take both ways to save with every kind of cluster.
var fixedScripts = []string{
	// The restore has a pki that the second snapshot has revoked.
	"replicas: schedule, snapshot 1, lose-master 1, snapshot, restore",
	"replicas: backlog, rotate-secret, backup, rename-all, lose-masters, copy",
	"init: guarantee, rename-master, backup, fill, rotate-ca, revoke, restore",
	"init: placed, snapshot, expire, add-master, remove-master, restore", // the generator leaves out expire
	"zookeeper: bucket, backup, empty 1, archive, drain, reactivate, off, on, move, restore",
	"zookeeper: snapshot, join, lose 17, revoke-slave, restore",
}

// soakScripts take the remaining actions.
var soakScripts = []string{
	"replicas: patient, calls, backup, twin, unshare 1, abandon, custom-elector",
	"replicas: bucket, backup, twin 1, empty, lose-masters",
	"replicas: backlog, snapshot, lose-slave, restore",
	"init: patient, loan, backup, slow, restore",
	"zookeeper: schedule, backup, replace-master, unshare, rebuild-zookeeper, copy-beside",
}

func newPlayer(t *testing.T) player {
	testenv.Require(t, zkserver.Missing())
	if missing := netns.Missing(); missing != "" {
		testenv.Require(t, errors.New(missing))
	}
	dir := testenv.WorkDir(t)
	p := programs{meros: filepath.Join(dir, "meros"), own: filepath.Join(dir, "own")}
	require.NoError(t, harness.BuildMeros(t.Context(), p.meros))
	self, err := os.Executable()
	require.NoError(t, err)
	require.NoError(t, harness.Install(self, p.own))
	return player{p, make(chan struct{}, *atOnce)}
}

func TestDisasters(t *testing.T) {
	p := newPlayer(t)
	isFixedSet := *script == "" && *firstSeed == 0 && !*onlySnapshots
	var running sync.WaitGroup
	chosen := chosenHistories(t)
	zooKeeperFirst := func(a, b string) int { return cmp.Compare(chosen[b].kind, chosen[a].kind) }
	for _, name := range slices.SortedFunc(maps.Keys(chosen), zooKeeperFirst) {
		h := chosen[name]
		if *onlySnapshots {
			h = h.withSnapshots()
		}
		running.Go(func() {
			t.Run(name, func(t *testing.T) {
				taken := p.test(t, h)
				if isFixedSet && !t.Failed() {
					require.Equal(t, h.steps, taken, "every step of a fixed history applies")
				}
			})
		})
	}
	running.Wait()
}

// TestFixedScripts_CoverEverything expects every action, and both ways to save with every kind of cluster.
func TestFixedScripts_CoverEverything(t *testing.T) {
	all := slices.Collect(maps.Values(parseScripts(t, slices.Concat(fixedScripts, soakScripts))))
	for _, a := range actions {
		require.True(t, slices.ContainsFunc(all, func(h history) bool { return h.has(a.name) }), "no history has %s", a.name)
	}
	for _, k := range kinds {
		for _, way := range []string{"backup", "snapshot"} {
			require.True(t, slices.ContainsFunc(all, func(h history) bool { return h.kind == k && h.has(way) }), "no history has %s with %s", k, way)
		}
	}
}

func chosenHistories(t *testing.T) map[string]history {
	if *script != "" {
		h, err := parseHistory(*script)
		require.NoError(t, err, "-history")
		return map[string]history{"history": h}
	}
	if *soak {
		return parseScripts(t, soakScripts)
	}
	if *firstSeed == 0 {
		return parseScripts(t, fixedScripts)
	}
	all := map[string]history{}
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		all[fmt.Sprint("seed=", seed)] = generate(seed)
	}
	return all
}

func parseScripts(t *testing.T, scripts []string) map[string]history {
	all := map[string]history{}
	for i, text := range scripts {
		h, err := parseHistory(text)
		require.NoError(t, err)
		all[fmt.Sprint("script=", i)] = h
	}
	return all
}

// A player limits how many histories run or wait for a slot at once. A soak has too many for harness.Admit alone,
// whose wait is bounded.
type player struct {
	programs
	slots chan struct{}
}

func (p player) play(t *testing.T, h history) (success, *failure) {
	p.slots <- struct{}{}
	defer func() { <-p.slots }()
	harness.Admit(t)
	return play(p.programs, h)
}

func (p player) playAll(t *testing.T, list []history) []*failure {
	failures := make([]*failure, len(list))
	var running sync.WaitGroup
	for i, h := range list {
		running.Go(func() { _, failures[i] = p.play(t, h) })
	}
	running.Wait()
	return failures
}

// test returns the steps that applied.
func (p player) test(t *testing.T, h history) []step {
	done, f := p.play(t, h)
	if f == nil {
		t.Logf("%v\n%s", h, done.transcript)
		return done.taken
	}
	if *shrinks {
		h, f = shrink(h, f, func(list []history) []*failure { return p.playAll(t, list) })
	}
	h.steps = h.steps[:f.steps]
	// The reason comes last, because a CI system may keep only the end.
	t.Errorf("%s\nplay it again with: go test -tags integration ./internal/tests/disasters -history '%v' -shrink\n%s: %s",
		f.transcript, h, f.rule, f.detail)
	return nil
}
