package baddays

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A run is a world being played.
type run struct {
	t        *testing.T
	tick     time.Duration
	cluster  *sim.World
	plant    sim.Plant
	guest    *sim.Guest
	marathon *marathon.Marathon
	starts   uint64        // of Marathon
	turns    chan struct{} // each admits one HTTP request

	apps                     []*app
	hosts                    [slaves]host
	processes                map[offer.TaskID]*process
	masterAway, marathonAway period
	zoneFull                 period
	faultsToEnd              int
	began, changedAt         time.Time

	log     []string
	excuses map[string]bool // those that a rule has needed
	broken  string          // the first rule that was broken
	failure string          // how
}

// A host has the latest fault of each kind on a slave.
type host struct{ drained, lost, sick period }

// An app is what its owner has last asked for, and what has happened to it.
type app struct {
	appSpec
	release   release
	processes []*process // in the order of their starts
	outage    period     // of a dependency

	upgradeBegan    time.Time // zero without a second release
	floor           int       // how much of its minimum the old release has to keep up
	atFloor         time.Time // when it last did so
	cancelled       bool      // a forced request for another app may have ended its upgrade
	rollsBackItself bool
	rolledBack      bool

	scaledAt      time.Time
	formerMinimum int   // before scaledAt
	formerScales  []int // numbers of instances
}

// play runs a world until it has settled or broken a rule.
func play(t *testing.T, w world) *run {
	r := &run{tick: cmp.Or(w.tick, time.Second), processes: map[offer.TaskID]*process{}, excuses: map[string]bool{}}
	synctest.Test(t, func(t *testing.T) {
		r.t = t
		r.startCluster(w)
		r.serveCommands()

		for _, spec := range w.apps {
			r.apps = append(r.apps, &app{appSpec: spec, release: release{1, works}})
			r.logf("%+v", spec)
		}
		for _, do := range w.before {
			do(r)
		}
		r.applyFile()
		r.watchUntil(func() bool { return !slices.ContainsFunc(r.apps, r.incomplete) })

		origin := r.now().Add(r.tick)
		for _, s := range w.steps {
			r.watchUntil(func() bool { return r.since(origin) >= s.at })
			if r.broken == "" {
				r.changedAt = r.now()
				s.do(r)
				r.observe()
			}
		}
		r.watchUntil(func() bool { return r.faultsToEnd == 0 && r.since(r.changedAt) > completeWithin+time.Minute })
		r.checkZones()
	})
	return r
}

func (r *run) startCluster(w world) {
	// The simulator's slaves have no IP, and without one their tasks are not published.
	r.plant.SlaveEvent = func(node string, ev slavecore.Event) (slavecore.Event, bool) {
		if connected, is := ev.(slavecore.Connected); is {
			connected.IP = "127.0.1." + strings.TrimPrefix(node, "s")
			return connected, true
		}
		return ev, true
	}

	cfg := sim.Config{Seed: w.seed, Frameworks: -1, Faults: sim.NoFaults, CheckEvery: 500, Plant: &r.plant,
		Runs: r.startProcess, Probes: r.answerSlave}
	for i := range slaves {
		zone := offer.Attribute{Name: "zone", Text: fmt.Sprint("z", i%zones)}
		machine := sim.Machine{Attributes: []offer.Attribute{zone}}
		if cpus := w.cpus[i%zones]; cpus > 0 {
			machine.Resources = resource.Must(fmt.Sprintf("cpus:%v;mem:4096;disk:4096;ports:[31000-31099]", cpus))
		}
		cfg.Machines = append(cfg.Machines, machine)
	}
	r.cluster = sim.New(cfg)
	r.cluster.Calm()
	r.startMarathon()
	r.cluster.Advance(20 * time.Second) // Marathon and all slaves register
	r.began = r.now()
	r.changedAt = r.now()
}

func (r *run) startMarathon() {
	r.starts++
	// Only the session has StandBy. The handler then answers reads at once, with the cluster at rest.
	m, err := marathon.New(marathon.Config{Store: store.InCluster(), Core: marathontypes.Config{Seed: r.starts}, Probe: r.answerMarathon})
	require.NoError(r.t, err)
	driver, err := driven.New(r.t.Context(), framework.Config{Name: "marathon", StandBy: true,
		FailoverTimeout: forever, Capabilities: offer.PartitionAware | offer.KillingState}, m)
	require.NoError(r.t, err)

	r.marathon = m
	if r.guest == nil {
		r.guest = r.cluster.Attach(driver)
	} else {
		r.guest.Replace(driver)
	}
	driver.BindClock(r.guest.Now, r.guest.After)
}

// watchUntil lets time pass under the rules.
func (r *run) watchUntil(done func() bool) {
	for r.broken == "" && !done() {
		r.advance(r.tick)
	}
}

func (r *run) advance(d time.Duration) {
	r.cluster.Advance(d)
	if violation := r.cluster.Failed(); violation != nil {
		r.fail("simulator", "%v", violation)
	}
	if err, ended := r.guest.Ended(); ended {
		r.fail("simulator", "Marathon has ended: %v", err)
	}
	r.observe()
}

// awaitLeaders waits out a failover, as a user would who repeats a failed command.
func (r *run) awaitLeaders() {
	r.watchUntil(func() bool { return !r.failingOver(5 * time.Second) })
}

// failingOver reports whether Marathon or a leading master was down within the given time.
func (r *run) failingOver(within time.Duration) bool {
	return r.masterAway.extended(within).covers(r.now()) || r.marathonAway.extended(within).covers(r.now())
}

func (r *run) app(name string) *app {
	return r.apps[slices.IndexFunc(r.apps, func(a *app) bool { return a.name == name })]
}

func (r *run) now() time.Time { return r.cluster.Now() }

func (r *run) since(t time.Time) time.Duration { return r.now().Sub(t) }

func (r *run) logf(format string, args ...any) {
	r.log = append(r.log, fmt.Sprintf("%7.1f %s", r.since(r.began).Seconds(), fmt.Sprintf(format, args...)))
}

func (r *run) fail(rule, format string, args ...any) {
	if r.broken == "" {
		r.broken = rule
		r.failure = rule + ": " + fmt.Sprintf(format, args...)
		r.logf("%s\n%s", r.failure, r.marathon.Describe())
	}
}

func (r *run) report() string { return strings.Join(r.log, "\n") }
