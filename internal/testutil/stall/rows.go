package stall

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/testutil/proc"
)

// machineDies ends the node that leads masters and launcher, the worst case, and keeps it down
// until its calls and Marathon's instances run elsewhere.
func (c *cluster) machineDies(ctx context.Context) ([]Figure, error) {
	const (
		calls     = 2 * Nodes // of 1.5 cpus: each slave holds two
		instances = 2 * Nodes // spread over the slaves
	)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	victim, err := c.arrange(ctx, true)
	if err != nil {
		return nil, err
	}
	l := &load{callers: c.others(victim)}
	observer, gate := l.callers[0], filepath.Join(c.dir, "gate")
	app := fmt.Sprintf(`{"id": "/web", "cmd": "exec sleep 1000", "cpus": 0.1, "mem": 32, "instances": %d}`, instances)
	if err := await(ctx, "Marathon has the app", func(ctx context.Context) error {
		_, err := ask[[]byte](ctx, observer, "HTTP", [3]string{http.MethodPut, "/service/marathon/v2/apps/web?force=true", app})
		return err
	}); err != nil {
		return nil, err
	}
	// instancesRun counts by Marathon's own view, without the instances on one host.
	instancesRun := func(except string) func(context.Context) error {
		return func(ctx context.Context) error {
			var listed struct{ Tasks []runningTask }
			if err := observer.get(ctx, "/service/marathon/v2/apps/web/tasks", &listed); err != nil {
				return err
			}
			return expectRunning(slices.DeleteFunc(listed.Tasks, func(t runningTask) bool { return t.Host == except }), instances)
		}
	}
	if err := await(ctx, "the app runs", instancesRun("")); err != nil {
		return nil, err
	}
	if instancesRun(victim.spec.Name)(ctx) == nil {
		return nil, fmt.Errorf("no instance runs on %s, so nothing would be measured", victim.spec.Name)
	}
	for range calls {
		l.call(ctx, Call{Resources: "cpus:1.5;mem:256", Input: job{Gate: gate}})
	}
	if err := await(ctx, "the calls run", func(ctx context.Context) error {
		var listed struct{ Tasks []runningTask }
		if err := observer.get(ctx, "/tasks", &listed); err != nil {
			return err
		}
		return expectRunning(listed.Tasks, calls+instances)
	}); err != nil {
		return nil, err
	}

	if c.cfg.Cut != nil { // a machine without power closes no connection
		if err := c.cut(victim); err != nil {
			return nil, err
		}
	}
	died := time.Now()
	victim.kill()
	if err := os.WriteFile(gate, nil, 0o644); err != nil {
		return nil, err
	}
	if err := await(ctx, "Marathon has replaced its instances", instancesRun(victim.spec.Name)); err != nil {
		return nil, err
	}
	replaced := time.Since(died)
	if err := l.wait(); err != nil {
		return nil, err
	}
	answered := l.answers[len(l.answers)-1].came.Sub(died)
	// The old attempts have finished meanwhile. Their slave reports them now, which must change nothing.
	if err := c.heal(ctx); err != nil {
		return nil, err
	}
	return []Figure{{DeadCalls, answered.Seconds()}, {DeadMarathon, replaced.Seconds()}}, l.verifyAll(ctx)
}

type runningTask struct{ State, Host string }

func expectRunning(tasks []runningTask, want int) error {
	if n := len(slices.DeleteFunc(tasks, func(t runningTask) bool { return t.State != "TASK_RUNNING" })); n < want {
		return fmt.Errorf("%d of %d tasks run", n, want)
	}
	return nil
}

func (c *cluster) leaderStops(ctx context.Context) ([]Figure, error) {
	return c.measureGap(ctx, StopGap, true, func(n *node) error { return n.stop(ctx, false) })
}

func (c *cluster) leaderIsKilled(ctx context.Context) ([]Figure, error) {
	return c.measureGap(ctx, KillGap, true, func(n *node) error {
		n.kill()
		return nil
	})
}

func (c *cluster) launcherIsPaused(ctx context.Context) ([]Figure, error) {
	return c.measureGap(ctx, PauseGap, false, func(n *node) error { return n.process.Signal(syscall.SIGSTOP) })
}

func (c *cluster) leaderFallsSilent(ctx context.Context) ([]Figure, error) {
	return c.measureGap(ctx, SilentGap, true, func(n *node) error { return n.process.Signal(syscall.SIGSTOP) })
}

func (c *cluster) launcherIsCutOff(ctx context.Context) ([]Figure, error) {
	return c.measureGap(ctx, CutGap, false, c.cut)
}

// measureGap injects a fault into the leading launcher's node, which may also lead the masters,
// while the other nodes make calls. The node comes back once results flow without it.
func (c *cluster) measureGap(ctx context.Context, key string, leadsMasters bool, inject func(*node) error) ([]Figure, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	victim, err := c.arrange(ctx, leadsMasters)
	if err != nil {
		return nil, err
	}
	l := &load{callers: c.others(victim)}
	defer func() {
		cancel()
		_ = l.wait()
	}()
	l.steady(ctx)
	if err := l.awaitFlow(ctx); err != nil {
		return nil, err
	}
	if now, err := c.leaders(ctx); err != nil || now.launcher != victim || (now.master == victim) != leadsMasters {
		c.cfg.Printf("the leaders have changed before the fault, so the gap may be too short")
	}
	injected := time.Now()
	if err := inject(victim); err != nil {
		return nil, err
	}
	if err := l.awaitFlow(ctx); err != nil {
		return nil, err
	}
	gap, healed := l.longestGap(injected), time.Now()
	if err := errors.Join(c.heal(ctx), l.awaitFlow(ctx), l.verifyAll(ctx)); err != nil {
		return nil, err
	}
	c.cfg.Printf("%d calls; the longest gap was %.2f s at the fault, and %.2f s when the node came back", l.made, gap.Seconds(),
		l.longestGap(healed).Seconds())
	return []Figure{{key, gap.Seconds()}}, nil
}

// singleNodeRestarts reports the worse of a restart after a clean stop and one after a kill.
func (c *cluster) singleNodeRestarts(ctx context.Context) ([]Figure, error) {
	n := c.nodes[0]
	l := &load{callers: c.nodes}
	call := func() (time.Duration, error) {
		began := time.Now()
		l.call(ctx, Call{})
		err := l.wait()
		return time.Since(began), err
	}
	if _, err := call(); err != nil {
		return nil, err
	}
	var worst time.Duration
	for _, how := range []string{"clean stop", "kill"} {
		if how == "kill" {
			n.kill()
		} else if err := n.stop(ctx, false); err != nil {
			return nil, err
		}
		if err := c.start(ctx); err != nil {
			return nil, err
		}
		took, err := call()
		if err != nil {
			return nil, err
		}
		c.cfg.Printf("after a %s, the first result came %.2f s after Ready", how, took.Seconds())
		worst = max(worst, took)
	}
	return []Figure{{Restart, worst.Seconds()}}, l.verifyAll(ctx)
}

// slaveFailsEveryTask makes more calls than fit, so that the broken slave, whose tasks end at once,
// is the one that always has room.
func (c *cluster) slaveFailsEveryTask(ctx context.Context) ([]Figure, error) {
	l := &load{callers: c.nodes}
	began := time.Now()
	for range 40 {
		l.call(ctx, Call{Failures: 3, Input: job{Work: 500 * time.Millisecond, FailOn: c.nodes[0].slave}})
	}
	failed, err := l.verify(ctx)
	if err != nil {
		return nil, err
	}
	retried := len(slices.DeleteFunc(slices.Clone(l.answers), func(a answer) bool { return a.Attempt == a.id }))
	if retried == 0 {
		return nil, errors.New("no call has reached the broken slave, so nothing was measured")
	}
	c.cfg.Printf("%d of %d calls were retried and %d failed, in %.1f s", retried, l.made, len(failed), time.Since(began).Seconds())
	return []Figure{{BadSlaveFailed, float64(len(failed))}}, nil
}

// machineIsBusy runs a busy loop for every core beside a steady load. Nothing fails, so every
// change of a leader and every unreachable slave is a false alarm.
func (c *cluster) machineIsBusy(ctx context.Context) ([]Figure, error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{callers: c.nodes}
	defer func() {
		cancel()
		_ = l.wait()
	}()
	l.steady(ctx)
	if err := l.awaitFlow(ctx); err != nil {
		return nil, err
	}
	var last leaders
	takeovers := 0
	observe := func(ctx context.Context) error {
		now, err := c.leaders(ctx)
		if err != nil {
			return err
		}
		if last.master != nil && now.reign != last.reign {
			takeovers++
			c.cfg.Printf("the master of %s has taken over from that of %s", now.master.spec.Name, last.master.spec.Name)
		}
		if last.launcher != nil && now.launcher != last.launcher {
			takeovers++
			c.cfg.Printf("the launcher of %s has taken over from that of %s", now.launcher.spec.Name, last.launcher.spec.Name)
		}
		last = now
		return nil
	}
	if err := await(ctx, "there are leaders", observe); err != nil {
		return nil, err
	}
	for range runtime.NumCPU() {
		stop, err := startBusyLoop()
		if err != nil {
			return nil, err
		}
		defer stop()
	}
	began := time.Now()
	for time.Since(began) < c.cfg.Busy && ctx.Err() == nil {
		time.Sleep(250 * time.Millisecond)
		if err := await(ctx, "there are leaders", observe); err != nil {
			return nil, err
		}
	}
	unreachable, err := c.slavesMarkedUnreachable(ctx)
	if err = errors.Join(err, l.verifyAll(ctx)); err != nil {
		return nil, err
	}
	c.cfg.Printf("%d calls; longest gap %.2f s; %d takeovers; %.0f slaves marked unreachable", l.made, l.longestGap(began).Seconds(), takeovers, unreachable)
	return []Figure{{FalseAlarms, float64(takeovers) + unreachable}}, nil
}

// slavesMarkedUnreachable adds up the masters' counters.
func (c *cluster) slavesMarkedUnreachable(ctx context.Context) (sum float64, _ error) {
	const name = "master/slave_unreachable_completed"
	for _, n := range c.nodes {
		var metrics map[string]float64
		if err := n.get(ctx, "/metrics/snapshot", &metrics); err != nil {
			return 0, err
		}
		count, ok := metrics[name]
		if !ok {
			return 0, fmt.Errorf("%s has no metric %s", n.spec.Name, name)
		}
		sum += count
	}
	return sum, nil
}

func startBusyLoop() (stop func(), _ error) {
	cmd := proc.Self(busyVariable, true)
	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	return func() {
		_ = in.Close()
		_ = cmd.Wait()
	}, err
}
