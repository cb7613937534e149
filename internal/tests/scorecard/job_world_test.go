package scorecard

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller/controllertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

const (
	jobWindow = 90 * time.Minute // how long a cell is scored

	jobSlaves    = 6
	jobSlaveCPUs = 2 // each unit takes one, except beside a late run
)

var (
	exitNoMount  = offer.Exit{Code: 1} // of an attempt that another attempt could make good
	exitBadInput = offer.Exit{Code: 2} // of a unit that fails on any slave, and so counts as done
)

// A driver is how the world reaches the framework of a workload.
type driver struct {
	processes     func() []frameworktest.Process
	keyOf         func(*offer.Task) string        // names the task's unit
	takes         func(*offer.Task) time.Duration // of a task without a unit
	failsAnywhere func(*offer.Task) bool          // may be nil

	killFramework  func(d time.Duration) // and start it again after d
	inMaster       bool                  // the framework dies with the leader
	collectResults func()                // asks the framework what became of the units
}

// A jobWorld is a cell of the job table being played.
type jobWorld struct {
	*frameworktest.Cluster
	options
	driver
	t    *testing.T
	sim  *sim.World
	cron *controllertest.Cluster[cronSpec, cronStatus] // nil unless the workload is controlled

	begin time.Time // of the day
	units []*unit
	byKey map[string]*unit

	outages  []outage
	badSlave offer.SlaveID            // empty until a slave has lost its mount
	hogs     *frameworktest.Framework // nil until others fill the cluster

	warnings     []warningSample
	lastWarnings string // in the story
}

// An inspector takes the simulator from frameworktest; see sim.Inspector.
type inspector struct {
	*testing.T
	world *jobWorld
}

func (i inspector) Inspect(w *sim.World) { i.world.sim = w }

// playJobs plays a cell to its end. The bubble lets callAhead wait for a call to block.
func playJobs(t *testing.T, in jobIncident, work workload, seed uint64, opts options) (numbers []int) {
	synctest.Test(t, func(t *testing.T) {
		w := &jobWorld{t: t, options: opts, byKey: map[string]*unit{}}
		defer func() {
			if t.Failed() {
				t.Logf("in %s/%s, seed %d", in.name, work.name, seed)
			}
		}()

		cfg := frameworktest.Config{Seed: seed, Masters: max(in.masters, 1), Slaves: jobSlaves, Keep: -1, Faults: frameworktest.Calm,
			Resources: resource.Must(fmt.Sprintf("cpus:%d;mem:65536;disk:100000", jobSlaveCPUs)), Runs: w.startProcess}
		if work.controlled {
			controllertest.Run(inspector{t, w}, cronKind, controllertest.Config{Cluster: cfg}, func(c *controllertest.Cluster[cronSpec, cronStatus]) {
				w.Cluster = c.Cluster
				w.cron = c
				numbers = w.playDay(in, work, seed)
			})
		} else {
			w.Cluster = frameworktest.New(inspector{t, w}, cfg)
			numbers = w.playDay(in, work, seed)
		}
	})
	return numbers
}

func (w *jobWorld) playDay(in jobIncident, work workload, seed uint64) []int {
	if w.plant != nil {
		var bugs sim.Plant
		w.plant(&bugs)
		w.sim.SetPlant(&bugs)
	}

	// The day begins at a round time, as schedules do.
	w.Run(20 * time.Second)
	w.begin = w.Now().Add(2 * time.Minute).Truncate(10 * time.Minute).Add(10 * time.Minute)
	w.runUntil(-time.Minute)
	work.start(w)
	w.runUntil(0)
	w.sampleWarnings()

	phase := time.Duration(rand.New(rand.NewPCG(seed, 2)).Int64N(int64(10 * time.Second)))
	w.runUntil(10*time.Minute + 5*time.Second + phase)
	in.play(w)
	w.runUntil(jobWindow)

	result := w.scoreDay()
	return result[:]
}

// runUntil lets time pass until the given time of the day.
func (w *jobWorld) runUntil(at time.Duration) { w.Run(w.begin.Add(at).Sub(w.Now())) }

func (w *jobWorld) timeOfDay(t time.Time) time.Duration { return t.Sub(w.begin).Round(time.Second) }

func (w *jobWorld) logf(format string, args ...any) {
	if w.story != nil {
		fmt.Fprintf(w.story, "%9v  %s\n", w.timeOfDay(w.Now()), fmt.Sprintf(format, args...))
	}
}

func (w *jobWorld) addUnit(u unit) *unit {
	if u.due.IsZero() {
		u.due = w.begin
	}
	w.units = append(w.units, &u)
	w.byKey[u.key] = &u
	return &u
}

// startProcess says how long a task runs, and how it exits.
func (w *jobWorld) startProcess(_ *rand.Rand, t *offer.Task) (time.Duration, offer.Exit) {
	switch {
	case t.Name == hogName:
		return 30 * time.Minute, offer.Exit{}
	case t.SlaveID == w.badSlave, w.failsAnywhere != nil && w.failsAnywhere(t):
		return 2 * time.Second, exitNoMount
	}

	if u := w.byKey[w.keyOf(t)]; u != nil {
		return u.takes, u.exit
	}
	return w.takes(t), offer.Exit{}
}

// startOthers starts the launcher of another team.
func (w *jobWorld) startOthers() (*launcher.Launcher, *frameworktest.Framework) {
	l, err := launcher.New(launcher.Config{})
	require.NoError(w.t, err)
	return l, w.Start(framework.Config{Name: "others", FailoverTimeout: 168 * time.Hour, Capabilities: offer.PartitionAware}, l)
}

func cpusOf(cpus float64) resource.Resources { return resource.Must(fmt.Sprint("mem:32;cpus:", cpus)) }

func keyIsCommand(t *offer.Task) string { return t.Command.Value }

// A warningSample is what the leader's problems said at one time.
type warningSample struct {
	at          time.Time
	warns       bool // meros status --check would fail
	named       bool // a warning named the work, or a slave as its cause
	blamesSound bool
}

var (
	blamingCodes = []string{"slave-avoided", "slave-suspected"}
	namingCodes  = append([]string{"tasks-unreachable", "plan-held", "unreachable-held", "no-slaves"}, blamingCodes...)
)

// sampleWarnings reads the leader's problems, now and every 20 s.
func (w *jobWorld) sampleWarnings() {
	problems := []mastercore.Problem{{Problem: offer.Problem{Kind: "cluster", Code: "no-leader"}}}
	if view := w.sim.Leading(); view != nil {
		problems = view.Problems()
	}

	sample := warningSample{at: w.Now()}
	var listed []string
	for _, p := range problems {
		if p.Severity == offer.SeverityInfo {
			continue
		}
		aboutNode := p.Kind == "slave" || p.Kind == "master"
		sample.warns = true
		if !aboutNode || slices.Contains(namingCodes, p.Code) {
			sample.named = true
		}
		if slices.Contains(blamingCodes, p.Code) && p.Subject != string(w.badSlave) {
			sample.blamesSound = true
		}
		listed = append(listed, p.Code+"("+p.Subject+")")
	}
	w.warnings = append(w.warnings, sample)

	if text := strings.Join(listed, " "); text != w.lastWarnings {
		w.lastWarnings = text
		w.logf("problems: [%s]", text)
	}
	w.After(20*time.Second, w.sampleWarnings)
}
