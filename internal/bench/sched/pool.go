package sched

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/sim/cloud"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer/resource"
)

// PoolMachines is the maximum of the pool, and of its baseline.
const PoolMachines = 64

var poolType = pool.Type{Name: "eight", Resources: fmt.Sprint("cpus:", SlaveCPUs, ";mem:65536"), Price: 1}

// GenerateBursts draws jobs of 1, 2 or 4 cpus. A burst has 4 to 120 of them, which arrive within two
// minutes and run for about the same time, from 1 to 20 minutes. Bursts are 30 minutes apart on average.
func GenerateBursts(seed uint64, bursts int) (jobs []Job) {
	random := rand.New(rand.NewPCG(seed, 0x706f6f6c))
	at := 0.0
	for range bursts {
		n, cpus, run := int(4*math.Pow(30, random.Float64())), 1<<random.IntN(3), 60*math.Pow(20, random.Float64())
		gap := 120 * random.Float64() / float64(n)
		for range n {
			at += gap
			jobs = append(jobs, Job{Submit: seconds(at), Run: seconds(run * (0.5 + random.Float64())), CPUs: cpus})
		}
		at += 1800 * random.ExpFloat64()
	}
	return jobs
}

// A PoolRun is what one way of adding and removing machines has cost.
type PoolRun struct {
	Hours    float64
	MeanWait time.Duration
	Machines int
	// Killed counts the tasks that a removal ended, Leaked the machines that are left an hour after the
	// last job, and Unfinished the tasks that have not ended by then.
	Killed, Leaked, Unfinished int
	// FirstCall is the longest time from a job's arrival in an empty cluster to the provider's call.
	FirstCall time.Duration
}

// A Scaler is a way of adding and removing machines.
type Scaler int

// The scalers. The two baselines look at the queue every 10 s, count the machines that boot, and remove
// a machine that has been idle for 10 minutes.
const (
	Pool    Scaler = iota
	PerTask        // adds a machine for each waiting task
	PerCPU         // adds as many machines as the waiting cpus fill
)

// PlayPool plays jobs on a cluster that begins with no slave. A job that fits a machine is one task,
// and a larger one a gang. idle is the idle time of a Pool.
func PlayPool(ctx context.Context, jobs []Job, idle time.Duration, scaler Scaler) (run PoolRun, err error) {
	c, err := newCluster(ctx, nil, maxYield, "jobs")
	if err != nil {
		return run, err
	}
	sky := cloud.New(c.world)
	var arrived time.Time // of a job that has found no machine
	empty := func() bool { return false }
	if scaler != Pool {
		(&baseline{c: c, scaler: scaler, cloud: sky, idle: map[string]time.Time{}}).tick()
	} else {
		d := cloud.Drive(c.world, sky)
		empty = func() bool { return len(d.Core.Statuses(c.world.Now())[0].Machines) == 0 }
		d.Before = func(e poolcore.Effect) bool {
			if _, is := e.(poolcore.Create); is && !arrived.IsZero() {
				run.FirstCall, arrived = max(run.FirstCall, c.world.Now().Sub(arrived)), time.Time{}
			}
			return true
		}
		if err := d.Set(pool.Pool{Name: "bench", Provider: "fake", Types: []pool.Type{poolType}, Max: PoolMachines, IdleTime: idle}); err != nil {
			return run, err
		}
	}
	tasks, work := 0, time.Duration(0)
	for i, j := range jobs {
		if err := c.advance(j.Submit); err != nil {
			return run, err
		}
		g := launcher.Group{ID: fmt.Sprint("job", i)}
		for left := j.CPUs; left > 0; left -= SlaveCPUs {
			t := sleeper(fmt.Sprint(g.ID, "-", left), i, j.Run, resource.Must(fmt.Sprint("mem:64;cpus:", min(left, SlaveCPUs))))
			if j.Limit > 0 {
				t.MaxCompletion = j.limit(Margin)
			}
			g.Tasks = append(g.Tasks, launcher.Task{Task: t})
		}
		if len(g.Tasks) == 1 {
			err = c.launchers[0].Submit(g.Tasks...)
		} else {
			err = c.launchers[0].SubmitGroup(g)
		}
		if err != nil {
			return run, fmt.Errorf("submit job %d: %w", i, err)
		}
		if arrived.IsZero() && empty() {
			arrived = c.world.Now()
		}
		tasks, work = tasks+len(g.Tasks), work+j.Run+2*sky.Boot
	}
	if err := c.finish(tasks, c.now()+work); err != nil {
		return run, err
	}
	if err := c.advance(c.now() + time.Hour); err != nil {
		return run, err
	}
	starts := make([]time.Duration, len(jobs))
	for _, p := range c.processes() {
		starts[jobOf(p.Task)] = max(starts[jobOf(p.Task)], p.Began.Sub(c.began))
	}
	for i, j := range jobs {
		run.MeanWait += max(0, starts[i]-j.Submit) / time.Duration(len(jobs))
	}
	run.Hours, run.Machines, run.Killed, run.Leaked, run.Unfinished = sky.Hours(), len(sky.Instances), sky.Killed, len(sky.Running()), tasks-c.ended
	return run, nil
}

// baseline is the scalers other than Pool.
type baseline struct {
	scaler Scaler
	c      *cluster
	cloud  *cloud.Cloud
	idle   map[string]time.Time // since when, by key
}

func (b *baseline) tick() {
	w := b.c.world
	w.After(10*time.Second, b.tick)
	view := w.Leading()
	if view == nil {
		return
	}
	slaves, wanted := map[string]mastercore.Slave{}, 0
	for s := range view.Slaves() {
		if s.State == mastercore.SlaveConnected {
			slaves[s.Attributes[0].Text] = s
		}
	}
	var cpus resource.Scalar
	for _, d := range view.Queue() {
		wanted, cpus = wanted+d.Waiting, cpus+d.Needs.Get(resource.CPUs)
	}
	if each := resource.Units(SlaveCPUs); b.scaler == PerCPU && wanted > 0 {
		wanted = int((cpus + each - 1) / each)
	}
	for _, in := range b.cloud.Running() {
		switch s, up := slaves[in.Key]; {
		case !up:
			wanted--
		case s.Tasks > 0 || b.idle[in.Key].IsZero():
			b.idle[in.Key] = w.Now()
		case w.Now().Sub(b.idle[in.Key]) >= 10*time.Minute:
			_ = b.cloud.Delete(in.Machine) // this cloud has no faults
			w.Ask(message.Operate{Verb: message.VerbMarkGone, Slave: s.ID})
		}
	}
	for range min(wanted, PoolMachines-len(b.cloud.Running())) {
		key := fmt.Sprint("m", len(b.cloud.Instances))
		_, _ = b.cloud.Create(pool.Request{Key: key, Type: poolType, Attributes: "key:" + key})
	}
}
