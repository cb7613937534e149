//go:build integration

package silence

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/auth/oidc"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/bucket"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/filestore/s3"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// A networkStory sets a dependency up at peerAddress, and returns how to start its user.
type networkStory func(*world) (start func() user)

func TestNetwork(t *testing.T) {
	for _, d := range dependencies {
		if d.network == nil {
			continue
		}
		for _, at := range []moment{beforeStart, whileIdle, midExchange, forgotten} {
			t.Run(d.name+"/"+string(at), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					play(t, d, at, w.firewall, d.network(w))
				})
			})
		}
	}
}

// A world is in virtual time.
type world struct {
	*testing.T
	dir      string
	firewall *firewall
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, dir: synccluster.MemoryDir(t), firewall: &firewall{Network: memtransport.New()}}
	dial.Substitute = w.firewall.Dial
	t.Cleanup(func() {
		w.firewall.close()
		time.Sleep(5 * time.Minute) // for goroutines that wait for a timeout
		dial.Substitute = nil
	})
	return w
}

func (w *world) serve(handler http.Handler) {
	listener, err := w.firewall.Listen(w.Context(), peerAddress)
	require.NoError(w, err)
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }()
	w.Cleanup(func() { _ = server.Close() })
}

// run starts a node. A stop that comes before the node is ready may be an error.
func (w *world) run(n *meros.Node) (stop func()) {
	p := synccluster.Start(context.Background(), n.Run)
	stop = sync.OnceFunc(func() { _ = p.Stop() })
	w.Cleanup(stop)
	return stop
}

func (w *world) startMaster(address string, cfg meros.Config) (_ *client.Client, stop func()) {
	cfg.Dir = filepath.Join(w.dir, "master")
	cfg.Listen = address
	cfg.NoSlave = true
	cfg.Master.Network = w.firewall.Network
	n, err := meros.New(cfg)
	require.NoError(w, err)
	stop = w.run(n)
	select {
	case <-n.Ready():
	case <-time.After(time.Minute):
		require.Fail(w, "the master is not ready")
	}

	c, err := client.New(client.Config{Masters: []string{address}})
	require.NoError(w, err)
	w.Cleanup(c.Close)
	return c, stop
}

// silentMasters has a slave, and a launcher with a standby. The work is a job.
func silentMasters(w *world) func() user {
	dial.Substitute = w.firewall.Network.Dial // the operator is on the master's side
	leader, _ := w.startMaster(peerAddress, meros.Config{})

	return func() user {
		stopSlave := w.startSlave()
		first := w.startLauncher()
		standby := w.startLauncher()
		return user{work: first.runJob, leader: leader, stop: func() {
			first.stop()
			standby.stop()
			stopSlave()
		}}
	}
}

func (w *world) startSlave() (stop func()) {
	const host = "127.0.1.1"
	executors, err := w.firewall.Listen(w.Context(), host+":0")
	require.NoError(w, err)
	runner := &isolationtest.Runner{OnStart: func(*isolation.Spec) isolationtest.Script { return isolationtest.Script{Exit: &offer.Exit{}} }}

	n, err := meros.New(meros.Config{Dir: filepath.Join(w.dir, "slave"), NoMaster: true, Masters: []string{peerAddress},
		Slave: slave.Config{Hostname: host, Listen: host + ":1", Network: w.firewall, Executors: executors, Runner: runner,
			Resources: resource.Must("cpus:4;mem:1024;disk:1024"), DiskHeadroom: -1, MinFreeDisk: -1}})
	require.NoError(w, err)
	return w.run(n)
}

// An instance is a launcher that starts again when it was replaced, as under a service manager.
type instance struct {
	current atomic.Pointer[launcher.Launcher]
	stop    func()
}

func (w *world) startLauncher() *instance {
	i := &instance{}
	cfg := framework.Config{Name: "queue", StandBy: true, Masters: []string{peerAddress}, Network: w.firewall}
	i.stop = synccluster.Run(w.T, func(ctx context.Context) error {
		for ctx.Err() == nil {
			l, err := launcher.New(launcher.Config{Store: store.InCluster()})
			if err != nil {
				return err
			}
			i.current.Store(l)
			_ = l.Run(ctx, cfg)
			retry.Sleep(ctx, 100*time.Millisecond)
		}
		return nil
	})
	time.Sleep(2 * time.Second)
	return i
}

func (i *instance) runJob(ctx context.Context) error {
	l, id := i.current.Load(), rand.Text()
	job := offer.Task{ID: offer.TaskID(id), Resources: resource.Must("cpus:1;mem:32"), Command: &offer.Command{Shell: true, Value: "true"}}
	if err := l.Enqueue(ctx, launcher.Task{Task: job}); err != nil {
		return err
	}
	_, err := l.Wait(ctx, id)
	return err
}

const masterAddress = "127.0.0.1:1"

func (w *world) serveBucket() func() filestore.Store {
	w.serve(bucket.Dir(synccluster.MemoryDir(w.T)))
	return func() filestore.Store {
		s, err := s3.New(s3.Config{Bucket: "bucket", Endpoint: "http://" + peerAddress, Region: "r", AccessKey: "key", SecretKey: offer.Secret("secret")})
		require.NoError(w, err)
		return s
	}
}

func silentFileBucket(w *world) func() user {
	open := w.serveBucket()
	return func() user {
		leader, stop := w.startMaster(masterAddress, meros.Config{Master: master.Config{Files: open()}})
		return user{stop: stop, leader: leader, work: func(ctx context.Context) error {
			_, err := (&files.Client{Transport: leader, Patience: time.Minute}).PutBytes(ctx, files.KindFile, []byte(rand.Text()))
			return err
		}}
	}
}

func silentBackupBucket(w *world) func() user {
	open := w.serveBucket()
	key, err := backup.NewKey()
	require.NoError(w, err)
	return func() user {
		leader, stop := w.startMaster(masterAddress, meros.Config{Backups: master.Backups{Place: open(), Keys: key.Public()}})
		return user{stop: stop, leader: leader, work: createBackup(leader)}
	}
}

func createBackup(leader *client.Client) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := leader.CreateBackup(ctx)
		return err
	}
}

// justCalls returns a user that is only a call.
func justCalls(work func(context.Context) error) func() user {
	return func() user { return user{work: work, stop: func() {}} }
}

func silentWebhook(w *world) func() user {
	w.serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	return justCalls(func(ctx context.Context) error {
		err := chronos.Webhook{URL: "http://" + peerAddress}.Notify(ctx, chronos.Notice{})
		if err != nil && ctx.Err() == nil {
			var failure interface{ Temporary() bool }
			assert.True(w, errors.As(err, &failure) && failure.Temporary(), "it would not be retried: %v", err)
		}
		return err
	})
}

func silentIdentityProvider(w *world) func() user {
	const issuer = "http://" + peerAddress
	w.serve(http.HandlerFunc(func(answer http.ResponseWriter, _ *http.Request) {
		answer.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(answer, `{"issuer": %q, "authorization_endpoint": %q}`, issuer, issuer+"/auth")
	}))
	return justCalls(func(ctx context.Context) error {
		_, _, err := oidc.New(oidc.Config{Issuer: issuer}).Start(ctx, "verifier", "http://"+masterAddress)
		return err
	})
}
