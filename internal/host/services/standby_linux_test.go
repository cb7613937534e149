package services

import (
	"context"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	if IsStandby() {
		_ = RunStandby()
		return
	}
	m.Run()
}

// runWithStandby serves at a loopback address until stop is called.
func runWithStandby(t *testing.T, dir, address string) (s *Server, stop func()) {
	s = offline(t, Config{Dir: dir, Standby: true})
	s.cfg.DNS = address
	require.NoError(t, s.listenDNS(t.Context(), netip.MustParseAddrPort(address).Addr()))
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	stop = func() { cancel(); wg.Wait() }
	t.Cleanup(func() { stop(); s.Close() })
	return s, stop
}

func resolves(address, name string) bool {
	reply, _, err := (&dns.Client{Timeout: testenv.Timeout}).Exchange(new(dns.Msg).SetQuestion(name+".meros.", dns.TypeA), address)
	return err == nil && len(reply.Answer) == 1
}

func awaitExit(t *testing.T, pid int) {
	p, err := os.FindProcess(pid)
	require.NoError(t, err)
	defer time.AfterFunc(testenv.Timeout, func() { _ = p.Kill() }).Stop()
	state, err := p.Wait()
	require.NoError(t, err)
	require.True(t, state.Success(), state.String())
}

func TestStandby_AnswersBetweenRuns(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	leave := func(s *Server, stop func()) (pid int) {
		stop()
		pid = s.standby.cmd.Process.Pid
		s.KeepAnswering()
		s.Close()
		return pid
	}
	first, stop := runWithStandby(t, dir, "127.0.0.1:0")
	address := first.DNS()
	first.Update(fullCopy("db", up("a", "192.0.2.1", 31000)))
	require.Eventually(t, func() bool { return resolves(address, "db") }, testenv.Timeout, time.Millisecond)
	standby := leave(first, stop)
	require.True(t, resolves(address, "db"), "while no slave runs")

	failed := offline(t, Config{Dir: dir})
	require.NoError(t, failed.listenDNS(t.Context(), netip.MustParseAddr("127.0.0.1")))
	failed.Close()
	require.True(t, resolves(address, "db"), "after a slave has failed to start")

	second, stop := runWithStandby(t, dir, address)
	require.True(t, resolves(address, "db"))
	awaitExit(t, standby)
	require.True(t, resolves(address, "db"), "from the same sockets")
	standby = leave(second, stop)

	third, stop := runWithStandby(t, dir, "127.0.0.2:0")
	awaitExit(t, standby)
	address = third.DNS()
	require.True(t, resolves(address, "db"), "at another address")
	standby = leave(third, stop)
	require.True(t, resolves(address, "db"))
	require.NoError(t, os.RemoveAll(dir))
	awaitExit(t, standby)
}

func TestStandby_IsReplacedAndEndsWithClose(t *testing.T) {
	t.Parallel()
	s := offline(t, Config{Standby: true})
	require.NoError(t, s.listenDNS(t.Context(), netip.MustParseAddr("127.0.0.1")))
	s.ensureStandby()
	first := s.standby
	require.NoError(t, first.cmd.Process.Kill())
	require.Eventually(t, func() bool { s.ensureStandby(); return s.standby != first }, testenv.Timeout, time.Millisecond)
	second := s.standby
	s.Close()
	require.NotNil(t, second.cmd.ProcessState)
}

func TestStandby_StartsThoughTheServerStopsAtOnce(t *testing.T) {
	t.Parallel()
	s := offline(t, Config{Standby: true})
	require.NoError(t, s.listenDNS(t.Context(), netip.MustParseAddr("127.0.0.1")))
	defer s.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s.Run(ctx)
	require.NotNil(t, s.standby)
}
