package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

func TestRunner_Simulated(t *testing.T) {
	var many []job
	for i := range 20 {
		many = append(many, job{name: fmt.Sprint("report", i), role: "reports", command: "report"},
			job{name: fmt.Sprint("bill", i), role: "billing", command: "bill", once: true})
	}
	frameworktest.Run(t, frameworktest.Config{
		Seeds:             10,
		Framework:         config,
		Runs:              oftenFails,
		Trouble:           2 * time.Minute,
		SchedulerRestarts: 10,
	}, func() framework.Scheduler { return newRunner(store.InCluster(), many, io.Discard) },
		frameworktest.Holds("all jobs are over", allOver),
		frameworktest.Holds("no bill ran twice", billedOnce))
}

func oftenFails(random *rand.Rand, _ *offer.Task) (time.Duration, offer.Exit) {
	return time.Duration(1+random.IntN(30)) * time.Second, offer.Exit{Code: random.IntN(2)}
}

func allOver(f *frameworktest.Framework) bool {
	return f.Scheduler().(*runner).find(func(j job) bool { return j.Outcome == "" }) == nil
}

func billedOnce(f *frameworktest.Framework) bool {
	ran := map[string]bool{}
	for _, p := range f.Processes() {
		name, _, _ := strings.Cut(string(p.Task.ID), ".")
		if ran[name] && p.Task.Command.Value == "bill" {
			return false
		}
		ran[name] = true
	}
	return true
}

// The lease ends an attempt whose slave never returns, also for a new scheduler under a new leader.
func TestRunner_ReplacesALostAttempt(t *testing.T) {
	slow := func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Minute, offer.Exit{} }
	c := frameworktest.New(t, frameworktest.Config{Faults: frameworktest.Calm, Runs: slow})
	cfg := config
	cfg.Name = "runner"
	f := c.Start(cfg, newRunner(store.InCluster(), jobs[:1], io.Discard))
	c.Until(time.Minute, func() bool { return c.Running() == 1 })

	c.LoseSlave(f.Processes()[0].Slave, 24*time.Hour)
	c.KillLeader(time.Second)
	f.Restart(newRunner(store.InCluster(), jobs[:1], io.Discard))
	c.Until(time.Hour, func() bool { return allOver(f) })
	if all := f.Processes(); len(all) != 2 || all[1].Began.Sub(all[0].Began) < lease {
		t.Fatalf("want a second attempt after the lease, got %+v", all)
	}
}

// A restore forgets the attempts since the backup. Their slave may return only after the resume.
func TestRunner_KillsAForgottenCopy(t *testing.T) {
	slow := func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} }
	c := frameworktest.New(t, frameworktest.Config{Faults: frameworktest.Calm, Runs: slow})
	cfg := config
	cfg.Name = "runner"
	f := c.Start(cfg, newRunner(store.Memory(), jobs, io.Discard))
	c.Until(time.Minute, func() bool { return c.Running() == 2 })

	givenUp := slices.Clone(jobs)
	givenUp[1].Outcome = "may have run"
	f.Restart(newRunner(store.Memory(), givenUp, io.Discard))
	c.Run(time.Minute)
	if all := f.Processes(); len(all) != 3 || c.Running() != 2 {
		t.Fatalf("want the old bill and the new report to run, got %d running of %+v", c.Running(), all)
	}
}

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

// lines passes on each line that a runner prints.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

func TestRunner_AfterALeaderCrash(t *testing.T) {
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 3})
	down := c.Leader()
	c.Crash(down)

	printed := make(lines, 100)
	run := func(ctx context.Context, env service.Env) error {
		return framework.Run(ctx, env.Merge(config), newRunner(env.Store, jobs[1:], printed))
	}
	if err := c.Node((down+1)%3).Register("runner", run); err != nil {
		t.Fatal(err)
	}
	if line := <-printed; line != "bill TASK_FINISHED\n" {
		t.Fatal(line)
	}
}
