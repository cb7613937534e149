// Package histories tests a framework against a user who keeps changing her mind about a database,
// in a simulated cluster with faults. Every start of a task raises a counter in its volume. The rules:
//
//   - An instance finds what it last wrote, or a problem says otherwise.
//   - No instance starts on older data than a connected slave has, whatever a problem says.
//   - A volume is destroyed only by a request that removes it, and never by an automatic rollback.
//   - Once the faults have healed everything runs, if need be after the command that a problem names.
//   - A new database starts on the rack that it prefers, and an old one stays with its data.
//   - A broken release of a web app never takes its last healthy instance.
//
// A failing history is shrunk before it is reported.
package histories

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var (
	firstSeed = flag.Uint64("histories.seed", 1, "the seed of the first history")
	seedCount = flag.Uint64("histories.seeds", 0, "how many histories to try; 0 for the tier's number")
	traceSize = flag.Int("histories.trace", 0, "how many lines of the simulator's trace a failure prints")
)

const (
	slaves                    = 3
	quickSeeds, thoroughSeeds = 8, 99
)

// A Spec defines the database.
type Spec struct {
	Instances int
	Revision  int    // a change restarts all instances
	Size      int    // of each volume, in MiB
	Rack      string // the preferred one, if any; slave 0 is in r0, and so on
}

// A Subject is a framework with one database. Its methods let time pass until they have an answer.
type Subject interface {
	Apply(Spec)
	// Delete deletes the database with its volumes.
	Delete()
	Restart(Spec)
	// RollBack abandons the change in progress, and returns to a spec.
	RollBack(Spec)
	// Kill kills all processes of the framework, and has them start again after a time.
	Kill(time.Duration)
	// Adopt and GiveUp do what "meros volumes adopt" and "delete" ask of the framework.
	Adopt(volume string)
	GiveUp(volume string)
	// State reports whether the database is defined, and whether it has reached its spec.
	State() (defined, steady bool)
}

// A Mover is a Subject that can move volumes.
type Mover interface {
	// Hold stops a volume's instance, and returns the ID of a new volume; "" if that fails.
	Hold(volume string, to offer.SlaveID) (target string)
	Finish(volume string)
}

// A Deployer is a Subject whose requests can change several apps.
type Deployer interface {
	// DeployBesideFailure sends one request that applies a spec or, with nil, removes the database, and
	// that begins a hopeless upgrade of another app. It cancels the deployment after cancelAfter, or
	// for a negative time leaves it to the automatic rollback, and returns once it is reverted.
	DeployBesideFailure(s *Spec, cancelAfter time.Duration)
}

// A Setup starts a framework in a new cluster, which it makes of t and cfg, and calls play.
type Setup func(t testing.TB, cfg frameworktest.Config, play func(*frameworktest.Cluster, Subject))

// Run tries histories, and reports the first for each rule that is broken.
func Run(t *testing.T, setup Setup) {
	count := uint64(quickSeeds)
	if *seedCount > 0 {
		count = *seedCount
	} else if testenv.Thorough(t) {
		count = thoroughSeeds
	}
	for _, h := range regressions {
		if f := play(t, setup, 1, h); f != nil {
			t.Errorf("%s: %s\n%v%s", f.rule, f.detail, h, f.trace)
		}
	}
	for _, h := range planted {
		if f := play(t, setup, 1, h); f == nil || f.rule != ruleOutdated {
			t.Errorf("the planted bug was not caught: %+v\n%v", f, h)
		}
	}
	reported := map[string]bool{}
	for seed := *firstSeed; seed < *firstSeed+count; seed++ {
		try := func(h history) *failure { return play(t, setup, seed, h) }
		h := generate(seed)
		switch f := try(h); {
		case f == nil:
		case reported[f.rule]:
			t.Errorf("seed %d: %s", seed, f.rule)
		default:
			reported[f.rule] = true
			h, f = shrink(h, f, try)
			t.Errorf("%s: %s\n%vrun it again with -histories.seed=%d -histories.seeds=1\n%s", f.rule, f.detail, h, seed, f.trace)
		}
	}
}

// A failure ends a history, as a panic.
type failure struct {
	rule, detail, trace string
	volume              string // the ID of the one that broke the rule, if any
	steps               int    // that were begun
}

// A trial is the testing.TB of one history. Its failure does not fail the test.
type trial struct {
	testing.TB
	world *sim.World
}

func (t *trial) Inspect(w *sim.World) { t.world = w }
func (t *trial) Helper()              {}
func (t *trial) Log(...any)           {}

func (t *trial) Fatalf(format string, args ...any) {
	panic(&failure{rule: "the cluster fails", detail: fmt.Sprintf(format, args...)})
}

func play(t testing.TB, setup Setup, seed uint64, h history) (f *failure) {
	run, begun := &trial{TB: t}, 0
	defer func() {
		switch r := recover().(type) {
		case nil:
		case *failure:
			f = r
			f.steps = begun
			f.trace = strings.Join(run.world.Trace(), "\n")
		default:
			panic(fmt.Sprintf("seed %d: %v", seed, r))
		}
	}()
	cfg := frameworktest.Config{Seed: seed, Slaves: slaves, Keep: *traceSize - 1,
		Faults: frameworktest.NetworkFaults | frameworktest.MasterFaults | frameworktest.SlaveFaults | frameworktest.Reboots |
			frameworktest.TasksFailToStart | frameworktest.DeathsMidway | frameworktest.SlowDisks,
		Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 10_000 * time.Hour, offer.Exit{} }}
	setup(run, cfg, func(c *frameworktest.Cluster, subject Subject) {
		u := &user{cluster: c, world: run.world, subject: subject, checker: newChecker(run.world)}
		for _, s := range h {
			begun++
			u.take(s)
		}
		u.settle()
	})
	return nil
}

// shrink removes steps and faults for as long as the same rule is broken.
func shrink(h history, f *failure, try func(history) *failure) (history, *failure) {
	h = h[:f.steps]
	accept := func(simpler history) bool {
		again := try(simpler)
		if again == nil || again.rule != f.rule {
			return false
		}
		h, f = simpler, again
		return true
	}
	for before := len(h) + 1; len(h) < before; {
		before = len(h)
		for i := len(h) - 1; i >= 0; i-- {
			if accept(slices.Concat(h[:i], h[i+1:])) || h[i].then == settle {
				continue
			}
			calmer := slices.Clone(h)
			calmer[i].then = settle
			accept(calmer)
		}
	}
	return h, f
}
