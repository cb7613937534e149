package sched

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/planner"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A cluster is a simulated cluster without faults, with one launcher for each role.
type cluster struct {
	ctx       context.Context
	world     *sim.World
	launchers []*launcher.Launcher
	guests    []*sim.Guest
	began     time.Time // when all slaves and launchers had connected
	ended     int       // tasks that the launchers have reported as ended
}

// maxYield is the masters' default at the speed of a trace.
const maxYield = planner.DefaultMaxYield / Speedup

func newCluster(ctx context.Context, machines []sim.Machine, yield time.Duration, roles ...string) (*cluster, error) {
	return clusterOf(ctx, calmConfig(machines, yield), roles...)
}

func calmConfig(machines []sim.Machine, yield time.Duration) sim.Config {
	return sim.Config{Seed: 1, Masters: 1, Machines: machines, Slaves: cmp.Or(len(machines), -1), Frameworks: -1,
		Faults: sim.NoFaults, MaxSteps: 1 << 40, Runs: runTime, OverdueAfter: planner.DefaultOverdueAfter / Speedup, MaxYield: yield,
		PingInterval: 5 * time.Minute, CheckEvery: 10_000} // nothing fails, and these two would take most of the time
}

func clusterOf(ctx context.Context, cfg sim.Config, roles ...string) (*cluster, error) {
	c := &cluster{ctx: ctx, world: sim.New(cfg)}
	c.world.Calm()
	for _, role := range roles {
		if err := c.addLauncher(role, 0); err != nil {
			return nil, err
		}
	}
	c.began = c.world.Now().Add(time.Minute)
	return c, c.advance(0)
}

func (c *cluster) addLauncher(role string, failoverTimeout time.Duration) error {
	l, err := launcher.New(launcher.Config{Core: core.Config{Roles: []string{role}}, OnOutcome: c.count})
	if err != nil {
		return err
	}
	d, err := driven.New(c.ctx, framework.Config{Name: role, Roles: []string{role}, FailoverTimeout: failoverTimeout,
		Capabilities: offer.PartitionAware | offer.KillingState | offer.GPUResources}, l)
	if err != nil {
		return err
	}
	g := c.world.Attach(d)
	d.BindClock(g.Now, g.After)
	c.launchers, c.guests = append(c.launchers, l), append(c.guests, g)
	return nil
}

func (c *cluster) count(_ context.Context, _ *launcher.Launcher, o launcher.Outcome) error {
	if o.Kind == core.Ended {
		c.ended++
	}
	return nil
}

// sleeper returns a task that runs for the given time. Its command carries the index of its job.
func sleeper(id string, job int, run time.Duration, needs resource.Resources) offer.Task {
	return offer.Task{ID: offer.TaskID(id), Resources: needs,
		Command: &offer.Command{Value: "sleep", Arguments: []string{run.String(), strconv.Itoa(job)}}}
}

func runTime(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
	d, _ := time.ParseDuration(task.Command.Arguments[0]) // written by sleeper
	return d, offer.Exit{}
}

func jobOf(task *offer.Task) int {
	i, _ := strconv.Atoi(task.Command.Arguments[1]) // written by sleeper
	return i
}

func (c *cluster) now() time.Duration { return c.world.Now().Sub(c.began) }

// advance lets time pass until the given time of the workload.
func (c *cluster) advance(until time.Duration) error {
	c.world.Advance(max(until-c.now(), 0))
	if v := c.world.Failed(); v != nil {
		return fmt.Errorf("the simulated cluster broke an invariant: %w", v)
	}
	for _, g := range c.guests {
		if err, ended := g.Ended(); ended {
			return fmt.Errorf("the session of launcher %s ended: %w", g.Name(), err)
		}
	}
	return c.ctx.Err()
}

// finish lets time pass until so many tasks have ended, or until the limit.
func (c *cluster) finish(tasks int, limit time.Duration) error {
	for c.ended < tasks && c.now() < limit {
		if err := c.advance(min(c.now()+time.Minute, limit)); err != nil {
			return err
		}
	}
	return nil
}

// processes returns every process that the slaves have started.
func (c *cluster) processes() (all []*sim.Process) {
	for _, g := range c.guests {
		all = append(all, g.Processes()...)
	}
	return all
}
