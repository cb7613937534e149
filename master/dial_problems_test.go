package master

import (
	"context"
	"net"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDialWatch(t *testing.T) {
	var w dialWatch
	hosts := map[serviceHost]bool{{slave: "s-1"}: true}
	problemsAfter := func(hosts map[serviceHost]bool, err error) int {
		w.check(t.Context(), hosts, func(context.Context, string) (net.Conn, error) { return nil, err })
		return len(w.problems())
	}
	require.Zero(t, problemsAfter(hosts, syscall.EHOSTUNREACH), "one failure")
	require.Equal(t, 1, problemsAfter(hosts, context.DeadlineExceeded))
	require.Zero(t, problemsAfter(nil, nil), "its services have ended")
	require.Zero(t, problemsAfter(hosts, syscall.EHOSTUNREACH))
	require.Zero(t, problemsAfter(hosts, syscall.ECONNREFUSED), "the host answers")

	listening := map[serviceHost]bool{{slave: "s-1", listens: true}: true}
	require.Zero(t, problemsAfter(listening, syscall.ECONNREFUSED))
	require.Equal(t, 1, problemsAfter(listening, syscall.ECONNREFUSED), "a firewall rejects")
}
