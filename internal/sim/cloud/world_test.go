package cloud_test

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/cloud"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var (
	firstSeed = flag.Uint64("worlds.seed", 1, "the first seed of TestWorlds")
	seeds     = flag.Uint64("worlds.seeds", 10, "how many worlds TestWorlds plays")
)

const (
	forever          = 1000 * time.Hour
	worldBootTimeout = 5 * time.Minute
)

// TestWorlds plays random worlds under the rules in world_rules_test.go.
func TestWorlds(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { play(t, generate(seed)) })
	}
}

// These seeds found faults.
func TestWorlds_Regressions(t *testing.T) {
	for _, seed := range []uint64{27, 339, 608, 779, 1798861293, 1798861384, 1798863026, 1798863229} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { play(t, generate(seed)) })
	}
}

// In this world, web's volume needs a type that is refused. Its launcher takes plain offers, and so lends
// nothing, except during each retry. A machine that was bought for another role then would stay unused.
func TestWorlds_GuaranteeIsLentOnlyDuringRetries(t *testing.T) {
	r := begin(t, generate(1798862846))
	r.pass(20 * time.Minute)
	require.NotEmpty(t, r.cloud.Refused)
	require.Empty(t, r.made())
}

func TestWorlds_Saved(t *testing.T) {
	four := worldType{"small", size{4}, 1, ample}
	onePool := func(least, most int, types ...worldType) []worldPool {
		return []worldPool{{Name: "p", Min: least, Max: most, Idle: time.Minute, Types: types}}
	}
	for name, w := range map[string]*world{
		"GangBeyondTheAccount": {
			Pools: onePool(0, 5, worldType{"gpu", size{8, 2}, 5, 3}),
			Work:  []worldWork{{Role: "batch", Runs: time.Minute, Size: size{4, 2}, Count: 4, Gang: true}},
		},
		"SiblingsGuaranteeUnderALimit": {
			Fixed: []size{{4}, {4}},
			Pools: onePool(0, 5, worldType{"medium", size{8}, 2, ample}),
			Roles: []worldRole{{Name: "dept", Guarantee: 6, Limit: 8}, {Name: "dept/x", Guarantee: 6}},
			Work:  []worldWork{{Role: "dept/y", Runs: time.Minute, Size: size{8}, Count: 1}},
		},
		"IdleGuaranteeOnAFixedSlave": {
			Fixed: []size{{4}},
			Pools: onePool(0, 5, four),
			Roles: []worldRole{{Name: "web", Guarantee: 2}},
			Work: []worldWork{
				{Role: "batch", Size: size{3}, Count: 1},
				{Role: "batch", At: 10 * time.Minute, Runs: time.Minute, Size: size{3}, Count: 1},
			},
		},
		"IdleGuaranteeAtZero": {
			Pools: onePool(0, 5, four),
			Roles: []worldRole{{Name: "web", Guarantee: 2}},
			Work:  []worldWork{{Role: "batch", Runs: time.Minute, Size: size{3}, Count: 1}},
		},
		"MinimumInTheWay": {
			Pools: onePool(1, 1, four, worldType{"large", size{16}, 3, ample}),
			Work:  []worldWork{{Role: "batch", At: 5 * time.Minute, Runs: time.Minute, Size: size{8}, Count: 1}},
		},
	} {
		t.Run(name, func(t *testing.T) { play(t, w) })
	}
}

// A run is a world that is being played.
type run struct {
	*rig
	w         *world
	began     time.Time
	launchers map[string]*launcher.Launcher // by role
	guests    []*sim.Guest
	log       []string
}

func play(t *testing.T, w *world) {
	r := begin(t, w)
	for over := false; !over; {
		r.pass(time.Minute)
		over = r.driver.Core != nil && r.observe().check()
	}
}

func begin(t *testing.T, w *world) *run {
	r := &run{rig: &rig{T: t}, w: w, launchers: map[string]*launcher.Launcher{}}
	r.startCluster()
	for _, k := range w.Work {
		r.startLauncher(k.Role)
	}
	r.pass(30 * time.Second)

	r.began = r.world.Now()
	for _, p := range w.Pools {
		r.setPool(p)
	}
	for i, k := range w.Work {
		r.world.After(k.At, func() { r.submitWork(i) })
	}
	for _, f := range w.Faults {
		r.world.After(f.At, func() { r.inject(f) })
	}
	return r
}

func workOf(t *offer.Task) int { return int(t.Data[0]) }

func machineResources(s size) string { return s.String() + ";mem:8192;disk:1000" }

func cpuQuota(cpus int) resource.Quantities { return resource.Must(size{cpus}.String()).Quantities() }

func (r *run) startCluster() {
	r.world = sim.New(sim.Config{Seed: r.w.Seed, Masters: 1, Slaves: -1, Frameworks: -1, Faults: sim.NoFaults, CheckEvery: 1000,
		PingInterval: mastercore.MesosPingInterval,
		Runs: func(_ *rand.Rand, t *offer.Task) (time.Duration, offer.Exit) {
			return cmp.Or(r.w.Work[workOf(t)].Runs, forever), offer.Exit{}
		}})
	r.world.Calm()
	for _, s := range r.w.Fixed {
		r.world.AddSlave(sim.Machine{Resources: resource.Must(machineResources(s))})
	}
	for _, q := range r.w.Roles {
		quota := message.Operate{Verb: message.VerbSetQuota, Role: q.Name, Guarantee: cpuQuota(q.Guarantee), Limit: cpuQuota(q.Limit), Force: true}
		require.NoError(r, r.world.Operate(quota))
		if q.Lent {
			r.lend(q.Name)
		}
	}

	r.cloud = cloud.New(r.world)
	r.cloud.Capacity = map[string]int{}
	r.cloud.Lag = 40 * time.Second
	r.driver = cloud.Drive(r.world, r.cloud)
	r.driver.Every = 10 * time.Second
	r.driver.Before = func(e poolcore.Effect) bool {
		if n, ok := e.(poolcore.Note); ok && n.Text != "" && n.Event != "machine deleted" {
			r.log = append(r.log, fmt.Sprintf("%v %s %.14s: %s", r.since(r.began), n.Event, n.Key, n.Text))
		}
		return true
	}
}

func (r *run) since(t time.Time) time.Duration { return r.world.Now().Sub(t).Round(time.Second) }

func (r *run) startLauncher(role string) {
	if r.launchers[role] != nil {
		return
	}
	ignore := func(_ *launcher.Launcher, _ []launcher.Outcome, done func(error)) { done(nil) }
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{role}}, OnOutcomes: ignore})
	require.NoError(r, err)
	d, err := driven.New(r.Context(), framework.Config{Name: role, Roles: []string{role}, FailoverTimeout: forever,
		Capabilities: offer.PartitionAware | offer.GPUResources}, l)
	require.NoError(r, err)

	guest := r.world.Attach(d)
	d.BindClock(guest.Now, guest.After)
	r.launchers[role] = l
	r.guests = append(r.guests, guest)
}

func (r *run) setPool(p worldPool) {
	def := pool.Pool{Name: p.Name, Provider: "fake", Min: p.Min, Max: p.Max, MaxCostPerHour: float64(p.MaxCost), IdleTime: p.Idle,
		BootTimeout: worldBootTimeout}
	if p.Role != "" {
		def.Roles = []string{p.Role}
	}
	for _, t := range p.Types {
		def.Types = append(def.Types, pool.Type{Name: t.Name, Resources: machineResources(t.Size), Price: float64(t.Price)})
		r.cloud.Capacity[t.Name] = t.Capacity
	}
	require.NoError(r, r.driver.Set(def))
}

func (r *run) submitWork(i int) {
	k := r.w.Work[i]
	group := launcher.Group{ID: fmt.Sprint("w", i)}
	for n := range k.Count {
		t := launcher.Task{Task: offer.Task{ID: offer.TaskID(fmt.Sprint(group.ID, "-", n)), Data: []byte{byte(i)}, Endless: k.Runs == 0,
			Resources: resource.Must(k.Size.String() + ";mem:64"), Command: &offer.Command{Value: "true"}}}
		if k.Volume {
			t.Volumes = []core.Volume{{Path: "data", Size: resource.Units(10)}}
		}
		group.Tasks = append(group.Tasks, t)
	}

	if k.Gang {
		require.NoError(r, r.launchers[k.Role].SubmitGroup(group))
		return
	}
	for _, t := range group.Tasks {
		require.NoError(r, r.launchers[k.Role].Submit(t))
	}
}

func (r *run) inject(f worldFault) {
	if f.Kind == "failover" {
		r.driver.KillLeader()
		return
	}
	fault := map[string]*bool{"down": &r.cloud.Down, "mute": &r.cloud.Mute}[f.Kind]
	*fault = true
	r.world.After(f.For, func() { *fault = false })
}
