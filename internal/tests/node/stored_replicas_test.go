package node_test

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/controller"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The archive in testdata/v5 was written in a checkout of release 5, with the tests of stored data
// and TestMain copied into it:
//
//	go test -tags integration . -run StoredReplicas -write-fixture replicas.tar.gz

// storedNames are part of the fixture. No other test is given these ports.
var storedNames = []string{"127.0.0.1:14852", "127.0.0.1:14853", "127.0.0.1:14854"}

var releaseRoom = task.Func("release-room", func(_ context.Context, guest string) (string, error) {
	return "released the room of " + guest, nil
})

// bookRoom is a workflow. In the fixture it has stored its clean-up, and waits for the payment.
var bookRoom = task.Func("book-room", func(ctx context.Context, guest string) (string, error) {
	if err := releaseRoom.OnFailure(ctx, "room", guest); err != nil {
		return "", err
	}
	_, err := task.WaitSignal[bool](ctx, "payment", "paid", 0)
	return guest, err
})

const (
	temperature = controller.Value[int]("temperature")
	reading     = controller.Event[string]("reading")
)

// reconcileSensor leaves its value and its event alone until the spec is true.
func reconcileSensor(o *controller.Object[bool, string], p *controller.Pass) error {
	if !o.Spec {
		return nil
	}
	if event, ok := reading.Take(p); ok {
		degrees, _, _ := temperature.Get(p)
		o.Status = fmt.Sprint(degrees, event.Payload)
	}
	return nil
}

// A storedReplica is one of three embedded nodes with a launcher and a controller.
type storedReplica struct {
	node    *meros.Node
	jobs    *launcher.Launcher
	sensors *controller.Controller[bool, string]
}

func newStoredReplica(t *testing.T, dir string, i int) (r storedReplica) {
	testenv.Eventually(t, storedNames[i]+" is free", func() bool {
		ln, err := net.Listen("tcp", storedNames[i])
		return err == nil && ln.Close() == nil
	})
	cfg := storedConfig(filepath.Join(dir, fmt.Sprint("replica-", i)))
	cfg.Masters, cfg.Advertise, cfg.Secret = storedNames, storedNames[i], firstSecret
	cfg.Slave.Hostname = fmt.Sprint("host-", i)
	cfg.Slave.Isolators = []string{"process"}
	r.node = newNode(t, cfg)

	var err error
	r.jobs, err = launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, r.node.Register("jobs", r.jobs.Serve))
	kind := controller.Kind[bool, string]{Name: "sensor", Reconcile: reconcileSensor, Inputs: []controller.Input{temperature, reading}}
	r.sensors, err = controller.New(kind, controller.Config{})
	require.NoError(t, err)
	require.NoError(t, r.node.Register(kind.Name, r.sensors.Serve))
	return r
}

// startStoredReplicas returns the first replica once all are ready.
func startStoredReplicas(t *testing.T, dir string) storedReplica {
	var all []storedReplica
	for i := range storedNames {
		all = append(all, newStoredReplica(t, dir, i))
	}
	for _, r := range all {
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() { ended <- r.node.Run(ctx) }()
		t.Cleanup(func() {
			cancel()
			assert.NoError(t, <-ended)
		})
	}
	for _, r := range all {
		select {
		case <-r.node.Ready():
		case <-bounded(t).Done():
			t.Fatal("a replica did not get ready")
		}
	}
	return all[0]
}

// write archives the directories of idle replicas that still run, as a power failure would leave them.
func (r storedReplica) write(t *testing.T, dir, archive string) {
	ctx := bounded(t)
	_, err := r.sensors.Apply(ctx, "cellar", false)
	require.NoError(t, err)
	require.NoError(t, temperature.Set(ctx, r.sensors, "cellar", 12))
	require.NoError(t, reading.Send(ctx, r.sensors, "cellar", "first", " °C"))
	require.NoError(t, bookRoom.Submit(ctx, r.jobs, "trip", "Zoë"))
	testenv.Eventually(t, "the workflow waits for the payment", func() bool {
		j, err := r.jobs.Inspect(ctx, "trip")
		return err == nil && strings.Contains(j.Why, "paid")
	})
	archiveRunningNode(t, dir, archive)
}

// The certificates in the fixture last 30 days. Masters renew their own, also once they have expired.
func TestStoredReplicas(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir := testenv.WorkDir(t)
	if *writeFixture != "" {
		startStoredReplicas(t, dir).write(t, dir, *writeFixture)
		return
	}
	unpackFixture(t, "v5/replicas", dir)
	r := startStoredReplicas(t, dir)
	ctx := bounded(t)

	_, err := r.sensors.Apply(ctx, "cellar", true)
	require.NoError(t, err)
	testenv.Eventually(t, "a pass takes the stored event and reads the stored value", func() bool {
		o, err := r.sensors.Get(ctx, "cellar")
		return err == nil && o.Status == "12 °C"
	})

	require.NoError(t, r.jobs.Cancel(ctx, "trip"))
	_, err = bookRoom.Wait(ctx, r.jobs, "trip")
	require.ErrorIs(t, err, task.ErrKilled)
	released, err := releaseRoom.Wait(ctx, r.jobs, "trip:room~cleanup")
	require.NoError(t, err)
	assert.Equal(t, "released the room of Zoë", released)
}
