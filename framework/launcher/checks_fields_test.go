package launcher_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Calls that no queue wraps are asked to check their fields too, unless they may be an earlier release's.
func TestChecksFields_WithoutAQueue(t *testing.T) {
	t.Parallel()
	call := func(id string) launcher.Task {
		return launcher.Task{Task: offer.Task{ID: offer.TaskID(id), Function: "f", Data: []byte("{}"), Resources: resource.Must("cpus:0.1;mem:32")}}
	}
	checks := map[offer.TaskID]bool{}
	taker := &worldTaker{T: t}
	cluster := frameworktest.New(taker, frameworktest.Config{Seed: 1, Slaves: 1, Faults: frameworktest.Calm})
	taker.world.Install(0, &sim.Build{Digest: "aaaaaaaaaaaa", Functions: []string{"f"}, Results: func(task *offer.Task) ([]byte, bool) {
		head, _ := envelope.Split(task.Data)
		given, err := envelope.ParseAttempt(head)
		require.NoError(t, err)
		checks[task.ID] = given.ChecksFields
		return nil, true
	}})

	plain, err := launcher.New(launcher.Config{Load: func(l *launcher.Launcher, _ *framework.Session, done func(error)) {
		done(l.Submit(call("loaded")))
	}})
	require.NoError(t, err)
	durable, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	cluster.Start(framework.Config{Name: "plain"}, plain)
	cluster.Start(framework.Config{Name: "durable", StandBy: true}, durable)
	cluster.Run(time.Minute)

	require.NoError(t, plain.Submit(call("new")))
	group := launcher.Group{ID: "g", Tasks: []launcher.Task{call("first"), call("second")}}
	durable.Send(launcher.Request{Groups: []launcher.Group{group}}, func(_ launcher.Result, err error) { require.NoError(t, err) })
	cluster.Until(time.Hour, func() bool { return len(checks) == 4 })
	require.Equal(t, map[offer.TaskID]bool{"loaded": false, "new": true, "first": true, "second": true}, checks)
}
