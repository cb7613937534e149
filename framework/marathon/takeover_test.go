package marathon_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

// An instance starts and ends while Marathon is down. Its statuses arrive before the store's answer, and must
// not be left for the slaves to repeat 10 s later.
func TestRestartReplacesEndedInstancesAtOnce(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	started := 0
	s := &service{t: t, store: store.InCluster()}
	s.c = frameworktest.New(t, frameworktest.Config{Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if started++; started == 1 {
			return 30 * time.Second, offer.Exit{Signal: 9}
		}
		return forever(r, task)
	}})
	s.f = s.c.Start(framework.Config{Name: "marathon", Roles: roles, StandBy: true}, s.next())
	s.c.Until(time.Minute, s.leads)
	s.m.Do(marathon.Request{Do: marathon.Put, ID: "/web", Body: []byte(`{"cmd": "serve", "backoffSeconds": 0}`)}, func(marathon.Result, error) {})
	for i := 0; started == 0 && i < 100_000; i++ {
		s.c.Run(100 * time.Microsecond)
	}
	s.f.Kill()
	s.c.Run(45 * time.Second)
	slow := store.InCluster()
	s.store = struct{ store.Store }{slow} // hidden from Marathon's Bind, so that it answers late
	s.f.Restart(s.next())
	s.c.Run(time.Second)
	store.Bind(slow, s.f.Session())
	s.c.Run(time.Second)
	require.Equal(t, 2, started)
	s.c.Run(2 * time.Second) // its minimum uptime
	require.True(t, s.serves("/web", 1))
}

// After a restore, the store lacks the instances that were started since the snapshot. They must not
// keep serving beside their replacements until the next periodic reconciliation.
func TestTakeoverKillsInstancesThatTheStoreLacks(t *testing.T) {
	t.Parallel()
	s := &service{t: t, c: frameworktest.New(t, frameworktest.Config{Runs: forever}), store: store.Memory()}
	s.f = s.c.Start(framework.Config{Name: "marathon", Roles: roles, StandBy: true}, s.next())
	s.c.Until(time.Minute, s.leads)
	s.put(map[string]any{"id": "/web", "cmd": "serve", "instances": 2})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 2) })
	s.c.Run(time.Minute) // no status is left for a slave to repeat
	s.f.Kill()
	s.store = store.Memory()
	s.f.Restart(s.next())
	s.c.Until(time.Minute, func() bool { return s.c.Running() == 0 })
}
