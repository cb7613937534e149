package slave

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/slavehttp"
	"github.com/meros-project/meros/internal/base/procnet"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/reply"
)

// executorHTTPSocket, next to executorSocket, serves the executor API.
const executorHTTPSocket = "http"

// executorAPI is where executors in other languages reach the slave, besides its main listener.
type executorAPI struct {
	handler   http.Handler
	listeners []net.Listener // that serve only handler
	endpoint  string         // MESOS_AGENT_ENDPOINT; empty if no listener speaks plain HTTP over TCP
}

func isExecutorPath(p string) bool {
	return strings.TrimPrefix(p, "/slave(1)") == slavehttp.ExecutorPath
}

func (s *Slave) newExecutorHandler() http.Handler {
	api := slavehttp.NewExecutorAPI(slavehttp.Executors{Find: s.findExecutor, SentBy: sentBy, Connect: s.connectExecutor})
	mux := http.NewServeMux()
	mux.Handle("POST "+slavehttp.ExecutorPath, api)
	mux.Handle("POST /slave(1)"+slavehttp.ExecutorPath, api)
	return s.withTaskState(func(*http.Request) bool { return true }, mux)
}

// openExecutorAPI opens the listeners. closeExecutorAPI closes them, also after an error.
func (s *Slave) openExecutorAPI(ctx context.Context) error {
	api := &s.executorAPI
	if dir := s.executors.dir; dir != "" {
		socket := filepath.Join(dir, executorHTTPSocket)
		_ = os.Remove(socket) // of an earlier run
		ln, err := net.Listen("unix", socket)
		if err == nil {
			api.listeners = append(api.listeners, ln)
			err = os.Chmod(socket, 0o666)
		}
		if err != nil {
			return fmt.Errorf("slave: socket for the executor API: %w", err)
		}
	}
	switch {
	case s.cfg.ExecutorListen != "":
		ln, err := s.listenOn(ctx, s.cfg.ExecutorListen)
		if err != nil {
			return err
		}
		api.listeners = append(api.listeners, ln)
		if err := transport.CheckPlain(ln.Addr()); err != nil && !s.cfg.Insecure {
			return fmt.Errorf("slave: ExecutorListen: %w", err)
		}
		api.endpoint = localAddress(ln.Addr())
	case s.listener != nil && !s.secureListener():
		api.endpoint = localAddress(s.listener.Addr())
	}
	return nil
}

func (s *Slave) closeExecutorAPI() {
	for _, ln := range s.executorAPI.listeners {
		_ = ln.Close()
	}
}

// localAddress is the address at which this machine reaches a listener.
func localAddress(a net.Addr) string {
	if tcp, ok := a.(*net.TCPAddr); ok && tcp.IP.IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", strconv.Itoa(tcp.Port))
	}
	return a.String()
}

// executorAPIVariables is the environment that Mesos' executor libraries read.
func (s *Slave) executorAPIVariables(e *slavecore.Start) []offer.Variable {
	env := []offer.Variable{{Name: "MESOS_EXECUTOR_AUTHENTICATION_TOKEN", Value: e.Token}}
	if at := s.executorAPI.endpoint; at != "" {
		env = append(env, offer.Variable{Name: "MESOS_AGENT_ENDPOINT", Value: at}, offer.Variable{Name: "MESOS_SLAVE_PID", Value: "slave(1)@" + at})
	}
	if s.executors.dir != "" {
		env = append(env, offer.Variable{Name: "MESOS_DOMAIN_SOCKET", Value: path.Join(path.Dir(s.executors.socketPathFor(e.Executor)), executorHTTPSocket)})
	}
	if !e.Framework.NoCheckpoint {
		cfg := s.core.Config()
		env = append(env, offer.Variable{Name: "MESOS_RECOVERY_TIMEOUT", Value: mesosDuration(cfg.ExecutorRecoveryTimeout)},
			// An executor that waits this long still subscribes in time after a restart.
			offer.Variable{Name: "MESOS_SUBSCRIPTION_BACKOFF_MAX", Value: mesosDuration(cfg.ExecutorReregistrationTimeout / 2)})
	}
	return env
}

// mesosDuration writes d in Mesos' form, as in 15mins.
func mesosDuration(d time.Duration) string {
	switch {
	case d%time.Minute == 0:
		return fmt.Sprintf("%dmins", d/time.Minute)
	case d%time.Second == 0:
		return fmt.Sprintf("%dsecs", d/time.Second)
	}
	return milliseconds(d)
}

// milliseconds writes d, rounded up, in a form that both Mesos and time.ParseDuration read.
func milliseconds(d time.Duration) string {
	return fmt.Sprintf("%dms", (d+time.Millisecond-1)/time.Millisecond)
}

var errNotRunning = reply.Error(http.StatusServiceUnavailable, "the slave is not running")

// findExecutor waits until the executor's process is known, which a quick executor can outrun.
func (s *Slave) findExecutor(ctx context.Context, framework offer.FrameworkID, executor offer.ExecutorID) (slavecore.ExecutorIdentity, error) {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	for {
		id, ok := askCore(ctx, s, func(c *slavecore.Core) slavecore.ExecutorIdentity { return c.ExecutorIdentity(framework, executor) })
		switch {
		case !ok:
			return id, errNotRunning
		case id.Token == "":
			return id, reply.Error(http.StatusBadRequest, fmt.Sprintf("executor %.60q of framework %.60q does not run here", executor, framework))
		case id.Started:
			return id, nil
		}
		retry.Sleep(ctx, 10*time.Millisecond)
	}
}

// sentBy reports whether the process pid, or one below it, holds the request's connection.
func sentBy(r *http.Request, pid int) bool {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	server, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	if err != nil || !ok || pid <= 0 {
		return false
	}
	return procnet.HeldBy(client, server.AddrPort(), func() []int {
		first, err := proctree.Identify(pid)
		if err != nil {
			return nil
		}
		pids, all := []int{pid}, proctree.Processes()
		for _, p := range append(all.Descendants(first), all.Namespace(first)...) {
			pids = append(pids, p.PID)
		}
		return pids
	})
}

// connectExecutor serves one end of a pipe like a connection to the executors' socket, and returns
// the other end.
func (s *Slave) connectExecutor(ctx context.Context) (slavehttp.Link, error) {
	near, far := net.Pipe()
	select {
	case s.executors.pipes <- far:
	case <-ctx.Done():
		return nil, errNotRunning
	case <-s.loop.Done():
		return nil, errNotRunning
	}
	link := transport.NewConn(near, transport.ConnConfig{})
	context.AfterFunc(ctx, func() { link.CloseAfterFlush(closeTimeout) }) // accepted updates still arrive
	return link, nil
}
