package marathon_test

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

// Instances end while Marathon is down. Their statuses arrive before the store's answer, and must
// not be left for the slaves to repeat 10 s later.
func TestRestartReplacesEndedInstancesAtOnce(t *testing.T) {
	t.Parallel()
	started := 0
	s := &service{t: t, store: store.InCluster()}
	s.c = frameworktest.New(t, frameworktest.Config{Runs: func(r *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		if started++; started <= 3 {
			return 30 * time.Second, offer.Exit{Signal: 9}
		}
		return forever(r, task)
	}})
	s.f = s.c.Start(framework.Config{Name: "marathon", Roles: roles, StandBy: true}, s.next())
	s.c.Until(time.Minute, s.leads)
	s.put(map[string]any{"id": "/web", "cmd": "serve", "instances": 3, "backoffSeconds": 0})
	s.c.Until(time.Minute, func() bool { return s.serves("/web", 3) })
	s.f.Kill()
	s.c.Run(45 * time.Second)
	s.store = store.InCluster()
	s.f.Restart(s.next())
	s.c.Run(500 * time.Millisecond)
	require.True(t, s.serves("/web", 3))
}
