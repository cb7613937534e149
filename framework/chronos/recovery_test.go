package chronos_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/offer"
)

// runOnce starts a job with one target on two slaves, and returns when its first attempt has begun.
func runOnce(t *testing.T, concurrent bool, runs func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit)) (*frameworktest.Cluster, *frameworktest.Framework) {
	cluster := frameworktest.New(t, frameworktest.Config{Slaves: 2, Runs: runs})
	c, said := start(t, store.Memory()), 0
	f := cluster.Start(framework.Config{Name: "chronos"}, c)
	j := every("job", cluster.Now().Add(30*time.Second), "PT24H", 1)
	j.Concurrent, j.Retries, j.Epsilon = concurrent, 2, "PT1H"
	j.Lease = "PT30S"
	c.AddJob(j, done(t, &said))
	cluster.Until(time.Minute, func() bool { return len(f.Processes()) == 1 })
	return cluster, f
}

// A job that may not overlap also waits for the end of its lease.
func TestRecovery_RunOnDeadMachineIsRepeated(t *testing.T) {
	for concurrent, limit := range map[bool]time.Duration{true: 25 * time.Second, false: 45 * time.Second} {
		cluster, f := runOnce(t, concurrent, func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} })
		cluster.Run(time.Minute)
		cluster.CrashSlave(f.Processes()[0].Slave, 24*time.Hour)
		died := cluster.Now()
		cluster.Until(time.Hour, func() bool { return len(f.Processes()) == 2 })
		t.Log("concurrent:", concurrent, "repeated after", cluster.Now().Sub(died))
		require.LessOrEqual(t, cluster.Now().Sub(died), limit)
	}
}

func TestRecovery_RetryPrefersAnotherSlave(t *testing.T) {
	cluster, f := runOnce(t, false, func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Second, offer.Exit{Code: 1} })
	cluster.Until(5*time.Minute, func() bool { return len(f.Processes()) == 2 })
	require.NotEqual(t, f.Processes()[0].Slave, f.Processes()[1].Slave)
}
