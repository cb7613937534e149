package services

import (
	"context"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestWithdraw(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	s := offline(t, cfg)
	s.take(t, fullCopy("db", up("a", "192.0.2.1", 31000), up("b", "192.0.2.1", 31001)))
	s.Withdraw("db", "s-1", "f-1", "a")
	s.Withdraw("db", "s-2", "f-1", "b") // an earlier task of that ID, on another slave
	s.Withdraw("unused", "s-1", "f-1", "c")
	s.sync(t.Context(), false)
	require.Equal(t, []offer.TaskID{"b"}, tasksOf(s.served, "db"))
	require.Equal(t, []offer.TaskID{"b"}, tasksOf(offline(t, cfg).served, "db"), "after a restart")
}

func TestOutliers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := netip.MustParseAddrPort("192.0.2.1:31000"), netip.MustParseAddrPort("192.0.2.2:31000")
		type failures = map[netip.AddrPort]error
		var mu sync.Mutex
		var failing failures
		var probes int
		s := offline(t, Config{})
		s.connect = func(_ context.Context, to netip.AddrPort) error {
			mu.Lock()
			defer mu.Unlock()
			probes++
			return failing[to]
		}
		s.take(t, fullCopy("db", up("a", "192.0.2.1", 31000), up("b", "192.0.2.2", 31000)))
		go s.watchBackends(t.Context(), new(sync.WaitGroup))
		// after returns the backends that are in use some seconds after a change.
		after := func(now failures, suspects ...netip.AddrPort) []netip.AddrPort {
			mu.Lock()
			failing, probes = now, 0
			mu.Unlock()
			for _, suspect := range suspects {
				s.suspect(suspect)
			}
			time.Sleep(3 * probeEvery)
			synctest.Wait()
			rules := s.cfg.rulesFor(s.served, nil)
			s.ejectOutliers(rules)
			return rules.backends[frontend{port: port{number: 10000}}]
		}
		both := []netip.AddrPort{a, b}
		require.Equal(t, both, after(nil, netip.MustParseAddrPort("192.0.2.3:80")))
		require.Zero(t, probes, "only suspected backends are probed")
		require.Equal(t, both, after(nil, a), "a false suspicion")
		require.Equal(t, 1, probes)
		require.Equal(t, both, after(failures{a: syscall.EMFILE}, a), "this process's own failure")
		require.Equal(t, both[1:], after(failures{a: os.ErrDeadlineExceeded}, a))
		require.Equal(t, both, after(failures{a: syscall.EHOSTUNREACH, b: syscall.ECONNREFUSED}, b), "no other is left")
		require.Equal(t, both[:1], after(failures{b: syscall.ECONNREFUSED}), "a answers again")

		s.take(t, changes("db", down("b")))
		after(failures{b: syscall.ECONNREFUSED})
		require.Empty(t, s.probed, "the probes end with the endpoint")
	})
}
