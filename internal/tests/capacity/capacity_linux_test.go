//go:build integration

package capacity

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/memcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/slave"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 0, "how many shapes to draw in place of the sample")
	keep      = flag.Duration("keep", 0, "KeepAtLeast for these; a short one saves time")
	profiles  = flag.String("profiles", "", "`directory` for a heap profile after each phase")
)

const callers = 50

func TestMain(m *testing.M) {
	usual := debug.SetGCPercent(50) // a worker shares its node's cgroup, and has no limit of its own
	slave.Supervise(task.Funcs(memcluster.Funcs()...))
	debug.SetGCPercent(usual)
	memcluster.Child()
	os.Exit(m.Run())
}

// Nodes are filled, restarted and drained. None is killed, every accepted job ends, and the empty
// queue takes work.
func TestCapacity(t *testing.T) {
	testenv.Root(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		p := drawPlan(seed)
		p.keepAtLeast = *keep
		t.Run(fmt.Sprint("seed ", seed), p.play)
	}
	if *seeds > 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(sample)) {
		p := sample[name]
		p.nodes, p.mib, p.keepAtLeast = cmp.Or(p.nodes, 1), smallMiB, 2*time.Second
		t.Run(name, p.play)
	}
}

// A run is a plan on its cluster.
type run struct {
	plan
	*memcluster.Cluster
	leader   int
	accepted int
	counts   memcluster.Reply // the last ones
}

func (p plan) play(t *testing.T) {
	p.Concurrency = min(callers, 1+2_000_000/(1+p.Input+p.FanOut*(p.Input+p.Result+p.Error+2000))) // keeps the worker small
	t.Logf("%+v", p)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
	defer cancel()
	cfg := memcluster.Config{Dir: testenv.WorkDir(t), Nodes: p.nodes, MiB: p.mib, KeepAtLeast: p.keepAtLeast}
	require.NoError(t, memcluster.With(ctx, cfg, func(c *memcluster.Cluster) (err error) {
		r := &run{plan: p, Cluster: c}
		for _, phase := range []struct {
			name string
			do   func() error
		}{{"start", r.start}, {"fill", r.fill}, {"restart", r.restart}, {"failover", r.moveLeader}, {"drain", r.drain}, {"again", r.submitAgain}} {
			began := time.Now()
			c.ResetPeak()
			if err := phase.do(); err != nil {
				return fmt.Errorf("%s: %w", phase.name, err)
			}
			peak, _ := c.Totals()
			t.Logf("%s: %v, peak %d MiB, %d accepted, %v", phase.name, time.Since(began).Round(time.Second), peak>>20, r.accepted, r.counts.States)
			if *profiles != "" {
				err = errors.Join(err, c.Do(r.leader, memcluster.Order{Do: memcluster.Heap, Name: filepath.Join(*profiles, filepath.Base(t.Name())+"-"+phase.name)}))
			}
		}
		return err
	}))
}

// start waits for a first result, so that a slave which is not ready cannot pass for a standstill.
func (r *run) start() error {
	first := memcluster.Order{Do: memcluster.Submit, Shape: memcluster.Shape{Concurrency: r.Concurrency}, First: -1, N: 1, Read: true}
	return errors.Join(r.Do(0, first), r.findLeader())
}

func (r *run) findLeader() (err error) {
	r.leader, err = r.Leader()
	return err
}

func open(states map[job.State]int) (n int) {
	for state, count := range states {
		if !state.Ended() {
			n += count
		}
	}
	return n
}

func (r *run) fill() error {
	scripts, err := r.fillShares()
	if err == nil && r.paused {
		err = r.Do(r.leader, memcluster.Order{Do: memcluster.Pause, Name: memcluster.Step})
	}
	if err != nil {
		return err
	}
	reply, err := r.Ask(r.leader, memcluster.Order{Do: memcluster.Submit, Shape: r.Shape, N: r.jobs, Callers: callers, Read: r.read})
	if err != nil {
		return err
	}
	if reply.Refusal != "" && (r.read || reply.Accepted == 0) {
		return fmt.Errorf("refused after %d jobs, without a backlog: %s", reply.Accepted, reply.Refusal)
	}
	r.accepted = scripts + reply.Accepted
	if err := r.awaitStandstill(); err != nil || open(r.counts.States) > 0 {
		return err
	}
	return r.checkHeap()
}

// fillShares returns how many scripts the tenants could submit.
func (r *run) fillShares() (n int, _ error) {
	if r.script == 0 {
		return 0, nil
	}
	for _, tenant := range []string{"a", "b"} {
		if err := r.Do(r.leader, memcluster.Order{Do: memcluster.Pause, Name: tenant + "-script"}); err != nil {
			return 0, err
		}
		reply, err := r.Ask(r.leader, memcluster.Order{Do: memcluster.Scripts, Name: tenant, Shape: memcluster.Shape{Input: r.script}, N: 1 << 20, Callers: 4})
		if err != nil {
			return 0, err
		}
		if reply.Accepted <= n/2 {
			return 0, fmt.Errorf("tenant %s was refused after %d scripts, and the other after %d: %s", tenant, reply.Accepted, n, reply.Refusal)
		}
		n += reply.Accepted
	}
	return n, nil
}

// awaitStandstill lets the accepted jobs grow as far as they can.
func (r *run) awaitStandstill() error {
	changed := time.Now()
	_, err := r.Await(r.leader, func(now memcluster.Reply) bool {
		if now.States[job.Running] > 0 || !maps.Equal(now.States, r.counts.States) {
			changed = time.Now()
		}
		r.counts = now
		return open(now.States) == 0 || time.Since(changed) > time.Second
	})
	return err
}

// checkHeap finds a leak that is still too small to kill the node.
func (r *run) checkHeap() error {
	allowed := 24<<20 + r.mib<<20/16 + r.accepted*r.script // the node itself, and hot values
	for _, n := range r.counts.States {
		allowed += n * (3000 + 600*r.Labels + 2*r.Error)
	}
	reply, err := r.Ask(r.leader, memcluster.Order{Do: memcluster.Heap})
	if reply.LiveHeap > int64(allowed) {
		return fmt.Errorf("%d MiB are live, but %v explain only %d", reply.LiveHeap>>20, r.counts.States, allowed>>20)
	}
	return err
}

func (r *run) restart() error {
	for i := range r.nodes {
		r.Stop(i)
	}
	for i := range r.nodes {
		if err := r.Start(i); err != nil {
			return err
		}
	}
	return r.checkLoaded()
}

func (r *run) moveLeader() error {
	if r.nodes == 1 {
		return nil
	}
	r.Kill(r.leader)
	if err := errors.Join(r.Do((r.leader+1)%r.nodes, memcluster.Order{Do: memcluster.Count}), r.Start(r.leader)); err != nil {
		return err
	}
	return r.checkLoaded()
}

func (r *run) checkLoaded() error {
	if err := errors.Join(r.findLeader(), r.awaitStandstill()); err != nil {
		return err
	}
	if n := open(r.counts.TopLevel); (r.paused || r.Waits) && n != r.accepted {
		return fmt.Errorf("%d of %d jobs are left, although none could end: %v", n, r.accepted, r.counts.TopLevel)
	}
	return nil
}

func (r *run) drain() (err error) {
	var orders []memcluster.Order
	if r.cancel {
		orders = append(orders, memcluster.Order{Do: memcluster.Cancel})
	}
	for _, name := range []string{memcluster.Step, "a-script", "b-script"} {
		orders = append(orders, memcluster.Order{Do: memcluster.Resume, Name: name})
	}
	if r.Waits {
		orders = append(orders, memcluster.Order{Do: memcluster.Signal, Shape: r.Shape, N: r.accepted + callers, Callers: callers})
	}
	if err := r.Do(r.leader, orders...); err != nil {
		return err
	}
	mustSucceed := r.Error == 0 || r.Depth > 0
	failed := func(now memcluster.Reply) bool { return mustSucceed && now.TopLevel[job.Failed] > 0 }
	r.counts, err = r.Await(r.leader, func(now memcluster.Reply) bool { return failed(now) || open(now.States) == 0 })
	if failed(r.counts) {
		return fmt.Errorf("jobs have failed: %v", r.counts.TopLevel)
	}
	return err
}

// submitAgain comes before checkHeap, whose collection would refresh the guard's reading.
func (r *run) submitAgain() error {
	for i := range r.nodes {
		again := memcluster.Order{Do: memcluster.Submit, Shape: memcluster.Shape{Concurrency: r.Concurrency, RandomIDs: r.RandomIDs},
			First: r.jobs + i*callers, N: callers, Callers: callers, Read: true}
		if err := r.Do(i, again); err != nil {
			return err
		}
	}
	return r.checkHeap()
}
