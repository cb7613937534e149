//go:build integration && linux

package silence

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/bucket"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/synccluster"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/master/backup"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/master/filestore/s3"
	"github.com/meros-project/meros/master/oidc"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// TestVirtualTime plays the stories whose dependency is at peerAddress.
func TestVirtualTime(t *testing.T) {
	for _, d := range dependencies {
		if d.virtual == nil {
			continue
		}
		for _, at := range []moment{beforeStart, whileIdle, midExchange, forgotten} {
			t.Run(d.name+"/"+string(at), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newVirtualWorld(t)
					play(t, d, at, w.firewall, d.virtual(w))
				})
			})
		}
	}
}

// A world is where one story is played at one moment.
type world struct {
	*testing.T
	dir     string
	address string    // for its master
	output  io.Writer // is shown after a failure
	log     *slog.Logger

	firewall *firewall // in virtual time

	// In real time:
	at   moment
	peer peer // set by the story
}

func newWorld(t *testing.T, dir, address string) *world {
	var log harness.Buffer
	t.Cleanup(func() {
		if text := log.String(); t.Failed() {
			t.Log(text[max(len(text)-4000, 0):])
		}
	})
	return &world{T: t, dir: dir, address: address, output: &log, log: slog.New(slog.NewTextHandler(&log, nil))}
}

func newVirtualWorld(t *testing.T) *world {
	w := newWorld(t, synccluster.MemoryDir(t), "127.0.0.1:1")
	w.firewall = &firewall{Network: memtransport.New()}
	dial.Substitute = w.firewall.Dial
	t.Cleanup(func() {
		w.firewall.close()
		time.Sleep(5 * time.Minute) // for goroutines that wait for a timeout
		synctest.Wait()             // which shows the race detector that their dials are over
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
	cfg.Logger = w.log
	if w.firewall != nil {
		cfg.Master.Network = w.firewall.Network
	}

	n, err := meros.New(cfg)
	require.NoError(w, err)
	stop = w.run(n)
	select {
	case <-n.Ready():
	case <-time.After(time.Minute):
		require.Fail(w, "the master is not ready")
	}

	return w.newClient(address), stop
}

func (w *world) newClient(address string) *client.Client {
	c, err := client.New(client.Config{Masters: []string{address}})
	require.NoError(w, err)
	w.Cleanup(c.Close)
	return c
}

// silentMasters has a slave, and a launcher with a standby. The work is a job.
func silentMasters(w *world) func() user {
	dial.Substitute = w.firewall.Network.Dial // the operator is on the master's side
	leader, _ := w.startMaster(peerAddress, meros.Config{})

	return func() user {
		stopSlave := w.startFakeSlave("127.0.1.1:1")
		cfg := framework.Config{Name: "queue", StandBy: true, Masters: []string{peerAddress}, Network: w.firewall}
		first := w.startLauncher(cfg)
		standby := w.startLauncher(cfg)
		work := func(ctx context.Context) error {
			return first.runJob(ctx, offer.Task{Command: &offer.Command{Shell: true, Value: "true"}})
		}
		return user{work: work, leader: leader, stop: func() {
			first.stop()
			standby.stop()
			stopSlave()
		}}
	}
}

// startFakeSlave starts a slave of the master at peerAddress, whose tasks end at once.
func (w *world) startFakeSlave(address string) (stop func()) {
	const host = "127.0.1.1"
	executors, err := w.firewall.Listen(w.Context(), host+":0")
	require.NoError(w, err)
	runner := &isolationtest.Runner{OnStart: func(*isolation.Spec) isolationtest.Script { return isolationtest.Script{Exit: &offer.Exit{}} }}

	n, err := meros.New(meros.Config{Dir: filepath.Join(w.dir, "slave"), NoMaster: true, Masters: []string{peerAddress},
		Slave: slave.Config{Hostname: host, Listen: address, Network: w.firewall, Executors: executors, Runner: runner,
			Resources: resource.Must("cpus:4;mem:1024;disk:1024"), DiskHeadroom: -1, MinFreeDisk: -1}})
	require.NoError(w, err)
	return w.run(n)
}

// An instance is a launcher that starts again when it was replaced, as under a service manager.
type instance struct {
	current atomic.Pointer[launcher.Launcher]
	stop    func()
}

func (w *world) startLauncher(cfg framework.Config) *instance {
	i := &instance{}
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

func (i *instance) runJob(ctx context.Context, job offer.Task) error {
	job.ID = offer.TaskID(newName())
	job.Resources = resource.Must("cpus:0.1;mem:32")
	result, err := i.current.Load().Do(ctx, launcher.Task{Task: job})
	if err != nil {
		return err
	}
	return result.Err()
}

func silentAskedMaster(w *world) func() user {
	w.startMaster(peerAddress, meros.Config{})
	return func() user {
		c := w.newClient(peerAddress)
		return user{work: setWeight(c), stop: c.Close}
	}
}

// setWeight is work that the masters' log must record.
func setWeight(leader *client.Client) func(context.Context) error {
	return func(ctx context.Context) error { return leader.SetWeight(ctx, newName(), 2000) }
}

// silentAskedSlave also cuts the slave's link to its master, which would otherwise carry a tunnel.
func silentAskedSlave(w *world) func() user {
	const slaveAddress = peerHost + ":2"
	dial.Substitute = func(ctx context.Context, address string) (net.Conn, error) {
		if address == slaveAddress {
			return w.firewall.Dial(ctx, address)
		}
		return w.firewall.Network.Dial(ctx, address)
	}
	leader, _ := w.startMaster(peerAddress, meros.Config{})
	w.startFakeSlave(slaveAddress)
	var slaves []client.Slave
	require.Eventually(w, func() bool {
		slaves, _ = leader.Slaves(w.Context())
		return len(slaves) == 1
	}, time.Minute, time.Second)

	return func() user {
		c := w.newClient(peerAddress)
		asked, err := c.Slave(client.Slave{ID: slaves[0].ID, Address: slaveAddress})
		require.NoError(w, err)
		return user{leader: leader, stop: c.Close, work: func(ctx context.Context) error {
			return asked.Do(ctx, http.MethodGet, "/containers", nil, new(any))
		}}
	}
}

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
		leader, stop := w.startMaster(w.address, meros.Config{Master: master.Config{Files: open()}})
		return user{stop: stop, leader: leader, work: putFile(leader)}
	}
}

func putFile(leader *client.Client) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := (&files.Client{Transport: leader, Patience: time.Minute}).PutBytes(ctx, files.KindFile, []byte(rand.Text()))
		return err
	}
}

func silentBackupBucket(w *world) func() user {
	open := w.serveBucket()
	key, err := backup.NewKey()
	require.NoError(w, err)
	return func() user {
		leader, stop := w.startMaster(w.address, meros.Config{Backups: master.Backups{Place: open(), Keys: key.Public()}})
		return user{stop: stop, leader: leader, work: createBackup(leader)}
	}
}

func createBackup(leader *client.Client) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := leader.CreateBackup(ctx)
		return err
	}
}

// silentIdentityProvider knows no code, so its refusal is the answer that a sign-in waits for.
func silentIdentityProvider(w *world) func() user {
	const issuer = "http://" + peerAddress
	w.serve(http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
		answer.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/token" {
			answer.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(answer, `{"error": "invalid_grant"}`)
			return
		}
		fmt.Fprintf(answer, `{"issuer": %q, "authorization_endpoint": %q, "token_endpoint": %q}`, issuer, issuer+"/auth", issuer+"/token")
	}))

	return func() user {
		sso := master.OIDC{Issuer: issuer, Client: oidc.New(), ClientID: "meros"}
		leader, stop := w.startMaster(w.address, meros.Config{Master: master.Config{OIDC: sso}})
		return user{stop: stop, work: func(ctx context.Context) error {
			login := masterhttp.SSOLogin{Verifier: rand.Text() + rand.Text(), Redirect: "http://" + w.address, Code: "code"}
			err := leader.Do(ctx, http.MethodPost, masterhttp.SSOLoginPath, login, nil)
			if err != nil && strings.Contains(err.Error(), "invalid_grant") {
				return nil
			}
			return cmp.Or(err, errors.New("the code was accepted"))
		}}
	}
}
