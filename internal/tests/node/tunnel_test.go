package node_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave"
)

// startUndialable runs a worker whose advertised port is closed, with one task that has printed a line.
func startUndialable(t *testing.T, masterConfig meros.Config, workerConfig func() meros.Config) (*meros.Node, *client.Client, client.Task) {
	masterConfig.NoSlave = true
	first := newNode(t, masterConfig)
	jobs, err := launcher.New(launcher.Config{Store: store.InCluster()})
	require.NoError(t, err)
	require.NoError(t, first.Register("jobs", jobs.Serve))
	run(t, first)
	cfg := workerConfig()
	cfg.NoMaster, cfg.Masters = true, []string{first.Addr()}
	cfg.Slave.Advertise = freeAddress(t)
	cfg.Slave.Sessions = true
	run(t, newNode(t, cfg))

	require.NoError(t, jobs.Enqueue(t.Context(), launcher.Task{Task: offer.Task{
		ID: "talker", Resources: resource.Must("cpus:0.5;mem:64"),
		Command: &offer.Command{Shell: true, Value: "echo hello; exec sleep 600"},
	}}))
	c, err := meros.NewClient(first)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	var tasks []client.Task
	testenv.Eventually(t, "the task runs", func() bool {
		tasks, _ = c.Tasks(t.Context(), client.TaskFilter{})
		return len(tasks) == 1 && tasks[0].State == offer.Running
	})
	return first, c, tasks[0]
}

func checkLogsAndExec(t *testing.T, c *client.Client, task client.Task) {
	testenv.Eventually(t, "the output arrives", func() bool {
		var out bytes.Buffer
		require.NoError(t, c.Output(t.Context(), task, &out, client.OutputOptions{}))
		return out.String() == "hello\n"
	})
	session, err := c.Exec(t.Context(), task, isolation.ExecSpec{Command: offer.Command{Shell: true, Value: "cat; exit 3"}, Stdin: true})
	require.NoError(t, err)
	input := strings.Repeat("0123456789", 100_000)
	go func() {
		_, _ = io.WriteString(session, input) // a failure shows in the output
		_ = session.CloseStdin()
	}()
	var echoed bytes.Buffer
	exit, err := session.Wait(&echoed, io.Discard)
	require.NoError(t, err)
	assert.EqualValues(t, 3, exit.Code)
	assert.True(t, input == echoed.String(), "%d of %d bytes came back", echoed.Len(), len(input))

	var page []byte
	require.NoError(t, c.Do(t.Context(), http.MethodGet, "/ui/task?tab=files&framework="+string(task.Framework)+"&id="+string(task.ID), nil, &page))
	assert.Contains(t, string(page), `data-key="stderr"`, "the console lists the sandbox")
}

func TestTunnel_Plain(t *testing.T) {
	t.Parallel()
	first, c, task := startUndialable(t, meros.Config{}, func() meros.Config { return meros.Config{} })
	checkLogsAndExec(t, c, task)

	// Each tunnel gets a request, or the slave would soon close it.
	open := func() (net.Conn, error) {
		conn, err := tunnel.Open(t.Context(), tunnel.Get(&http.Transport{DisableKeepAlives: true}, "http://"+first.Addr()+tunnel.Path(task.Slave)))
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
			_, err = io.WriteString(conn, "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
		}
		return conn, err
	}
	one, err := open()
	for i := 0; err == nil && i < tunnel.MaxPerSlave; i++ {
		_, err = open()
	}
	require.ErrorContains(t, err, "too many tunnels to slave")
	require.NoError(t, one.Close())
	testenv.Eventually(t, "a closed tunnel makes room", func() bool {
		_, err := open()
		return err == nil
	})
}

func TestTunnel_TurnedOff(t *testing.T) {
	t.Parallel()
	_, c, task := startUndialable(t, meros.Config{}, func() meros.Config { return meros.Config{Slave: slave.Config{NoTunnels: true}} })
	assert.ErrorContains(t, c.Output(t.Context(), task, io.Discard, client.OutputOptions{}), "opens no tunnels")
}

// A blockableNetwork keeps its connections, but opens no more while it is blocked.
type blockableNetwork struct {
	slave.Network
	blocked atomic.Bool
}

func (n *blockableNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	if n.blocked.Load() {
		return nil, errors.New("blocked by the test")
	}
	return n.Network.Dial(ctx, address)
}

func TestTunnel_FailureIsAProblem(t *testing.T) {
	t.Parallel()
	network := &blockableNetwork{Network: transport.TCP()}
	_, c, task := startUndialable(t, meros.Config{}, func() meros.Config {
		return meros.Config{Slave: slave.Config{Network: network, Listen: "127.0.0.1:0"}}
	})
	reported := func() bool {
		problems, err := c.Problems(t.Context())
		require.NoError(t, err)
		return slices.ContainsFunc(problems, func(p client.ClusterProblem) bool { return p.Code == "slave-tunnel-failed" })
	}

	network.blocked.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	failed := make(chan error, 1)
	go func() { failed <- c.Output(ctx, task, io.Discard, client.OutputOptions{}) }()
	testenv.Eventually(t, "the problem appears", reported)
	cancel()
	require.Error(t, <-failed)

	network.blocked.Store(false)
	require.NoError(t, c.Output(t.Context(), task, io.Discard, client.OutputOptions{}))
	testenv.Eventually(t, "the problem ends", func() bool { return !reported() })
}

func openCredentials(t *testing.T, cfg pki.Config) *pki.Credentials {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.Timeout)
	defer cancel()
	creds, err := pki.Open(ctx, cfg)
	require.NoError(t, err)
	return creds
}

func TestTunnel_Secured(t *testing.T) {
	t.Parallel()
	dir, address := t.TempDir(), freeAddress(t)
	tokens, err := pki.Init(pki.InitConfig{Dir: dir, Address: address, Groups: []string{"framework"}})
	require.NoError(t, err)
	creds := openCredentials(t, pki.Config{Dir: dir})
	first, c, task := startUndialable(t, meros.Config{Listen: address, Credentials: creds}, func() meros.Config {
		return meros.Config{Credentials: openCredentials(t, pki.Config{Dir: t.TempDir(), Token: tokens.Slave})} // for no host at all
	})
	checkLogsAndExec(t, c, task)

	// The slave sees each caller's own token.
	for group, allowed := range map[string]bool{"operator": true, "viewer": false} {
		token, err := first.Master().CreateToken(t.Context(), pki.TokenSpec{Principal: "pat", Groups: []string{group}})
		require.NoError(t, err)
		other, err := client.New(client.Config{Masters: []string{address}, Token: token.Token,
			TLS: &tls.Config{RootCAs: creds.TLS().RootCAs}, TLSDomain: pki.Domain})
		require.NoError(t, err)
		t.Cleanup(other.Close)
		err = other.Output(t.Context(), task, io.Discard, client.OutputOptions{})
		if allowed {
			assert.NoError(t, err)
		} else {
			assert.ErrorContains(t, err, "task.read")
		}
	}

	// A tunnel lends no identity to the requests in it.
	anonymous := &tls.Config{RootCAs: creds.TLS().RootCAs}
	stateThroughTunnel := func(opener *tls.Config) (int, error) {
		direct := &http.Transport{TLSClientConfig: opener, DisableKeepAlives: true}
		router := tunnel.Router{Direct: direct, TLS: anonymous, Domain: pki.Domain,
			Open: func(ctx context.Context, id offer.SlaveID) (net.Conn, error) {
				return tunnel.Open(ctx, tunnel.Get(direct, "https://"+address+tunnel.Path(id)))
			}}
		defer router.CloseIdleConnections()
		closed := freeAddress(t)
		resp, err := router.Client(task.Slave, closed).Get("https://" + closed + "/state")
		if err != nil {
			return 0, err
		}
		return resp.StatusCode, resp.Body.Close()
	}
	status, err := stateThroughTunnel(creds.TLS())
	require.NoError(t, err)
	assert.Equal(t, http.StatusUnauthorized, status)
	_, err = stateThroughTunnel(anonymous)
	assert.ErrorContains(t, err, "the master answers")
}
