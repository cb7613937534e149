package marathon_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// warmup is how long an instance with a check needs before it can serve.
const warmup = 6 * time.Second

// A plant is a bug that the availability check must find.
type plant int

const (
	noPlant       plant = iota
	noMinUptime         // an instance counts as soon as it runs
	trustsProbes        // every probe passes
	ignoresDrains       // the notices are lost, which costs time but no availability
)

// A disruption runs one app through seeded upgrades, drains, preemptions and failovers. Nothing
// else ends a good instance, so the app must never fall below its minimum (F6).
type disruption struct {
	*service
	rnd     *rand.Rand
	plant   plant
	app     map[string]any
	minimum int
	warmup  time.Duration
	ends    map[offer.Reason]int // of Marathon's tasks
}

// observed is a Marathon whose tasks' ends are counted.
type observed struct {
	*marathon.Marathon
	d *disruption
}

func (o observed) Status(ctx context.Context, s *framework.Session, st offer.Status) error {
	if st.State.Terminal() {
		o.d.ends[st.Reason]++
	}
	return o.Marathon.Status(ctx, s, st)
}

func (o observed) Draining(ctx context.Context, s *framework.Session, notice offer.DrainNotice) {
	if o.d.plant != ignoresDrains {
		o.Marathon.Draining(ctx, s, notice)
	}
}

func newDisruption(t *testing.T, seed uint64, p plant) *disruption {
	d := &disruption{service: &service{t: t, store: store.InCluster()}, rnd: rand.New(rand.NewPCG(seed, 34)), plant: p, warmup: warmup, ends: map[offer.Reason]int{}}
	d.c = frameworktest.New(t, frameworktest.Config{Seed: seed, Faults: frameworktest.Calm,
		Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
			switch task.Command.Value {
			case "crash":
				return time.Second, offer.Exit{Code: 1}
			case "urgent":
				return 5 * time.Second, offer.Exit{}
			}
			return forever(r, task)
		},
		Checks: func(_ *rand.Rand, task *offer.Task, check *offer.Check, runs time.Duration) offer.CheckResult {
			if d.canServe(task, runs) {
				return offer.CheckResult{Kind: check.Kind, Known: true, Succeeded: true}
			}
			return offer.CheckResult{Kind: check.Kind, Known: true, ExitCode: 1}
		}})
	instances, capacity := 1+d.rnd.IntN(5), []float64{0.5, 0.75, 1}[d.rnd.IntN(3)]
	d.minimum = int(math.Ceil(float64(instances) * capacity))
	d.app = map[string]any{"id": "/web", "cmd": "serve", "instances": instances, "cpus": 0.5, "maxLaunchDelaySeconds": 5, "portDefinitions": []any{map[string]any{"name": "http-api"}},
		"upgradeStrategy": map[string]any{"minimumHealthCapacity": capacity, "maximumOverCapacity": d.rnd.IntN(2), "rollbackAfterSeconds": 20}}
	switch seed % 4 {
	case 0:
		d.warmup = 0
	case 1:
		d.app["healthChecks"] = []any{map[string]any{"protocol": "HTTP", "intervalSeconds": 2}}
	case 2:
		d.app["healthChecks"] = []any{map[string]any{"protocol": "MESOS_TCP", "intervalSeconds": 2, "delaySeconds": 0}}
	case 3:
		d.app["readinessChecks"] = []any{map[string]any{"intervalSeconds": 2, "timeoutSeconds": 1}}
	}
	d.f = d.c.Start(framework.Config{Name: "marathon", StandBy: true}, d.nextProcess())
	d.c.Until(time.Minute, d.leads)
	d.put(d.app)
	d.c.Until(time.Minute, func() bool { return d.serves("/web", instances) })
	return d
}

// canServe is the truth about a process that has run for so long.
func (d *disruption) canServe(task *offer.Task, runs time.Duration) bool {
	return (strings.HasPrefix(task.Command.Value, "serve") || strings.HasSuffix(task.Command.Value, "sleep 900")) && runs >= d.warmup
}

func (d *disruption) nextProcess() observed {
	d.began++
	cfg := marathon.Config{Store: d.store, Core: marathontypes.Config{Seed: uint64(d.began)}, Probe: func(p marathon.Probe, done func(marathon.Probed)) {
		result := marathon.Probed{Status: 503}
		for _, x := range d.f.Processes() {
			if string(x.Task.ID) == p.Instance && x.Ended.IsZero() && (d.plant == trustsProbes || d.canServe(x.Task, d.c.Now().Sub(x.Began))) {
				result = marathon.Probed{OK: true, Status: 200}
			}
		}
		done(result)
	}}
	if d.plant == noMinUptime {
		cfg.Core.MinUptime = -1
	}
	var err error
	d.m, err = marathon.New(cfg)
	require.NoError(d.t, err)
	return observed{d.m, d}
}

// run disrupts the app, and returns a description of the first moment below its minimum, if any.
func (d *disruption) run(steps int) string {
	urgent, err := launcher.New(launcher.Config{})
	require.NoError(d.t, err)
	d.c.Start(framework.Config{Name: "urgent", FailoverTimeout: time.Hour}, urgent)
	from := d.c.Now()
	for n := range steps {
		switch d.rnd.IntN(10) {
		case 0, 1, 2:
			commands := []string{fmt.Sprint("serve ", n), fmt.Sprint("serve ", n), "crash"}
			if d.warmup > 0 {
				commands = append(commands, "hang") // only a check can tell
			}
			d.app["cmd"] = commands[d.rnd.IntN(len(commands))]
			body, err := json.Marshal(d.app)
			require.NoError(d.t, err)
			d.m.Do(marathon.Request{Do: marathon.Put, ID: "/web", Body: body, Force: true}, func(marathon.Result, error) {})
		case 3, 4, 5:
			d.c.DrainSlave(d.rnd.IntN(4), 20*time.Second)
		case 6, 7:
			for k := range 4 { // each needs a whole slave
				require.NoError(d.t, urgent.Submit(launcher.Task{Priority: 10, Preempt: true,
					Task: offer.Task{ID: offer.TaskID(fmt.Sprintf("u%d-%d", n, k)), Resources: resource.Must("cpus:4"), Command: &offer.Command{Value: "urgent"}}}))
			}
		case 8:
			if d.c.Leader() != "" {
				d.c.KillLeader(2 * time.Second)
			}
		case 9:
			d.store = store.InCluster()
			d.f.Restart(d.nextProcess())
		}
		// Short pauses make disruptions meet before anybody has heard of the other.
		d.c.Run([]time.Duration{0, 5 * time.Millisecond, time.Second, 4 * time.Second, 12 * time.Second}[d.rnd.IntN(5)])
	}
	d.c.Run(30 * time.Second)
	return d.shortage(from)
}

// shortage judges by the processes alone. Their number falls only when one ends.
func (d *disruption) shortage(from time.Time) string {
	all := d.f.Processes()
	for _, ended := range all {
		at, serving := ended.Ended, 0
		if !at.After(from) {
			continue
		}
		for _, p := range all {
			if (p.Ended.IsZero() || p.Ended.After(at)) && d.canServe(p.Task, at.Sub(p.Began)) {
				serving++
			}
		}
		if serving < d.minimum {
			return fmt.Sprintf("%d of at least %d instances serve when %s ends, %v after the start; %v", serving, d.minimum, ended.Task.ID, at.Sub(from), d.app)
		}
	}
	return ""
}

func TestAvailability_MinimumHolds(t *testing.T) {
	t.Parallel()
	ends := map[offer.Reason]int{}
	seeds := uint64(2)
	if testenv.Thorough(t) {
		seeds = 16
	}
	for seed := uint64(1); seed <= seeds; seed++ {
		d := newDisruption(t, seed, noPlant)
		require.Empty(t, d.run(30), "seed %d", seed)
		for reason, n := range d.ends {
			ends[reason] += n
		}
	}
	t.Log(ends)
	require.Positive(t, ends[offer.ReasonSlaveDraining], "no drain has ended an instance")
	require.Positive(t, ends[offer.ReasonContainerPreempted], "no instance was preempted")
}

func TestAvailability_FindsPlantedBugs(t *testing.T) {
	t.Parallel()
	for p, seed := range map[plant]uint64{noMinUptime: 4, trustsProbes: 1} {
		require.Contains(t, newDisruption(t, seed, p).run(30), "instances serve when", "plant %d", p)
	}
}

// A drain moves an app's instances in seconds, and only because Marathon is notified.
func TestAvailability_DrainStartsReplacementsFirst(t *testing.T) {
	t.Parallel()
	for _, p := range []plant{noPlant, ignoresDrains} {
		d := newDisruption(t, 1, p)
		d.app["instances"], d.app["upgradeStrategy"], d.minimum = 1, map[string]any{}, 1
		d.put(d.app)
		d.c.Until(time.Minute, func() bool { return d.serves("/web", 1) })
		from, n := d.c.Now(), len(d.f.Processes())-1
		d.c.DrainSlave(d.f.Processes()[n].Slave, time.Hour)
		d.c.Run(20 * time.Second)
		require.Equal(t, p == noPlant, !d.f.Processes()[n].Ended.IsZero())
		require.Empty(t, d.shortage(from))
	}
}

// deployFile replaces the seeded app by the first definition in a file, and returns the others.
func deployFile(t *testing.T, name string, warmup time.Duration, instances, minimum int) (*disruption, []map[string]any) {
	text, err := os.ReadFile("testdata/" + name)
	require.NoError(t, err)
	if text[0] != '[' {
		text = fmt.Appendf(nil, "[%s]", text)
	}
	var apps []map[string]any
	require.NoError(t, json.Unmarshal(text, &apps))
	d := newDisruption(t, 4, noPlant)
	d.put(map[string]any{"id": "/web", "instances": 0})
	d.c.Until(time.Minute, func() bool { return d.serves("/web", 0) })
	d.app, d.warmup, d.minimum = apps[0], warmup, minimum
	d.app["id"] = "/" + d.app["id"].(string)
	d.put(d.app)
	d.c.Until(time.Minute, func() bool { return d.serves(d.app["id"].(string), instances) })
	return d, apps[1:]
}

func TestAvailability_RollbackSkipsABrokenVersion(t *testing.T) {
	t.Parallel()
	d, broken := deployFile(t, "rollback-twice-a.json", 0, 2, 2)
	from := d.c.Now()
	for _, app := range broken {
		app["id"] = "/twice-a"
		d.put(app)
		d.c.Run(2 * time.Second)
	}
	d.c.Until(time.Minute, func() bool { return d.serves("/twice-a", 2) })
	app, _ := d.m.App("/twice-a")
	require.Equal(t, d.app["cmd"], app.Cmd)
	require.Empty(t, d.shortage(from))
}

func TestAvailability_DrainKeepsTheMinimum(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		file               string
		warmup             time.Duration
		instances, minimum int
	}{{"drain-floor-a.json", 4 * time.Second, 4, 3}, {"drain-single-a.json", 0, 1, 1}} {
		d, _ := deployFile(t, c.file, c.warmup, c.instances, c.minimum)
		from, n := d.c.Now(), len(d.f.Processes())-1
		d.c.DrainSlave(d.f.Processes()[n].Slave, time.Hour)
		d.c.Until(time.Minute, func() bool { return !d.f.Processes()[n].Ended.IsZero() && d.serves(d.app["id"].(string), c.instances) })
		require.Empty(t, d.shortage(from), c.file)
	}
}
