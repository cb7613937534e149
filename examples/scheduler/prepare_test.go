package main

import (
	"os"
	"testing"
	"time"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/slave"
)

func TestPrepareSimulated(t *testing.T) {
	frameworktest.Run(t, frameworktest.Config{
		Seeds:   10,
		Slaves:  4,
		Faults:  frameworktest.LeaderDies | frameworktest.SlowMessages | frameworktest.BrokenConnections,
		Trouble: time.Minute,

		SchedulerRestarts: 3,
		JoiningSlaves:     2,
	}, func() framework.Scheduler { return newPreparer("true", store.InCluster()) },
		frameworktest.Finished(6))
}

func TestMain(m *testing.M) {
	slave.Supervise(nil)
	os.Exit(m.Run())
}

func TestPrepareReachesANodeThatWasDown(t *testing.T) {
	started := make(chan int, 100)
	c := clustertest.Start(t, clustertest.Config{Masters: 3, Slaves: 3,
		Configure: func(i int, cfg *meros.Config) {
			cfg.Slave.Observer.Started = func(string, int) { started <- i }
		}})
	down := c.Leader()
	c.Crash(down)
	if err := c.Node((down+1)%3).Register("prepare", prepare("true")); err != nil {
		t.Fatal(err)
	}
	first, second := <-started, <-started
	c.Restart(down)
	if third := <-started; first == second || third != down {
		t.Fatalf("ran on nodes %d, %d and %d; node %d was down", first, second, third, down)
	}
}
