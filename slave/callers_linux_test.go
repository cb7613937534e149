package slave

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/host/privilege"
	"github.com/meros-project/meros/internal/proto/transport/memtransport"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/isolation/bridge"
	"github.com/meros-project/meros/offer"
)

// askAs asks as a user of the machine.
func askAs(t *testing.T, uid uint32, base string) string {
	cmd := exec.Command("/proc/self/exe")
	cmd.Env, cmd.Dir = []string{"MEROS_TEST_ASK=" + base}, "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

func TestATaskCannotReachOtherTasksThroughTheSlave(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	const refused, welcome = "200\n403\n403\n403\n403\n", "200\n200\n200\n415\n307\n"
	network := memtransport.New()
	m := newMaster(t, network, "master:5050", 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	dir, base := workDir(t), "http://"+ln.Addr().String()
	cfg := Config{WorkDir: dir, Masters: []string{"master:5050"}, Network: network, Listener: ln, Sessions: true}
	s := startSlave(t, cfg)
	<-s.Ready()
	ask := func(id offer.TaskID, user string) {
		t.Helper()
		l := launch(offer.Task{ID: id, SlaveID: "s-1", Function: "ask", Data: []byte(base)})
		l.Framework.User = user
		m.send(l)
		m.state(id, offer.Running)
		m.state(id, offer.Finished)
		require.Equal(t, refused, stdoutOf(t, dir, id))
	}
	const one, another = 54321, 54322
	task := command("t-1", "echo secret; exec sleep 1000")
	task.Command.User = fmt.Sprint(one)
	m.send(launch(task))
	m.state("t-1", offer.Running)
	ask("t-2", "")
	ask("t-3", fmt.Sprint(another))
	nobody, err := privilege.Lookup("nobody")
	require.NoError(t, err)
	require.Equal(t, refused, askAs(t, uint32(nobody.UID), base))
	ask("t-4", fmt.Sprint(one))
	require.Equal(t, welcome, askAs(t, one, base), "the user's own shell is no task")
	require.Equal(t, welcome, askAs(t, another, base), "no task runs as this user any more")
	require.Equal(t, welcome, askAs(t, 0, base))
	for _, http2 := range []bool{false, true} { // nor does it help to talk over TLS without a certificate
		server := httptest.NewUnstartedServer(keepTasksOut(s.Handler()))
		server.EnableHTTP2, server.Config.ConnContext = http2, s.withCaller
		server.StartTLS()
		require.Equal(t, refused, askAs(t, uint32(nobody.UID), server.URL))
		require.Equal(t, welcome, askAs(t, another, server.URL))
		server.Close()
	}
	s.stop()

	// The next run of the slave knows as whom the tasks run that it finds.
	cfg.Listener, err = net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	base = "http://" + cfg.Listener.Addr().String()
	s = startSlave(t, cfg)
	<-s.Ready()
	require.True(t, s.live.hasUser(one))
	require.Equal(t, welcome, askAs(t, another, base))
	s.cancel()
	_ = take(t, "the end of Run", s.done)
	cfg.Listener, cfg.Leave = nil, true
	s = startSlave(t, cfg)
	<-s.Ready()
	s.stop()
}

func TestLocalUsers_ApplyWithoutALeader(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	const owner, other = 54331, 54332
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	base := "http://" + ln.Addr().String()
	s := startSlave(t, Config{WorkDir: workDir(t), Masters: []string{"master:5050"}, Network: memtransport.New(), Listener: ln,
		Sessions: true, LocalUsers: []int{owner}})

	require.NotContains(t, askAs(t, 0, base), "401")
	require.NotContains(t, askAs(t, owner, base), "401")
	require.Equal(t, "200\n401\n401\n401\n401\n", askAs(t, other, base))
	s.stop()
}

// A distant connection has addresses, and nothing else.
type distant struct {
	net.Conn
	from, to string
}

func (d distant) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(d.from))
}
func (d distant) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(d.to)) }

func TestWhoIsRefusedDependsOnWhereAConnectionComesFrom(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	s, err := New(Config{WorkDir: "x", Masters: []string{"master:5050"}, Bridge: bridge.Config{Subnet: netip.MustParsePrefix("10.99.0.0/24")}})
	require.NoError(t, err)
	for from, want := range map[string]string{"192.0.2.1:4000": "", "[2001:db8::1]:4000": "", "10.99.0.7:4000": "containers are refused",
		"[::ffff:10.99.0.7]:4000": "containers are refused", "127.0.0.9:1": "cannot be identified", "[::1]:1": "cannot be identified"} {
		why := s.refusalFor(distant{from: from, to: "127.0.0.1:5051"})
		require.Contains(t, why, want, from)
		require.Equal(t, want == "", why == "", "%s: %s", from, why)
	}
}

func TestWhoShowsACertificateIsKnownByIt(t *testing.T) {
	t.Parallel()
	handler := keepTasksOut(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	for want, state := range map[int]*tls.ConnectionState{403: nil, 204: {VerifiedChains: [][]*x509.Certificate{{}}}} {
		r := httptest.NewRequest(http.MethodGet, "/containers", nil)
		r.TLS = state
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, func() string { return "a task" })))
		require.Equal(t, want, w.Code)
	}
}
