package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSignalHashes_NeedEveryInstance(t *testing.T) {
	const all, notAll = " all instances know hashes", " not all instances know hashes"
	w := newWorld(t, Config{})
	subscribe := func(conn, options string) string {
		return w.line(conn + " subscribe jobs can=standby timeout=1h " + options)
	}
	pass := func(leader string, seconds int) (out string) {
		for range seconds {
			out += w.line("wait 1s") + w.line(leader+" alive")
		}
		return out
	}

	require.Contains(t, subscribe("c1", "instance=a hashes=yes"), "c1"+all, "a new framework has no other instance")
	require.NotContains(t, subscribe("c2", "instance=b hashes=yes"), "hashes")
	require.Contains(t, subscribe("c3", "instance=c"), "c1"+notAll)
	require.NotContains(t, pass("c1", 100), "hashes")

	w.line("c3 closes")
	require.NotContains(t, pass("c1", 28), "hashes", "the older instance may only be restarting")
	require.Contains(t, pass("c1", 3), "c1"+all)

	w.line("c1 closes")
	require.Contains(t, w.line("wait 2s"), "c2"+all, "the next leader is told too")

	w.line("failover")
	require.NotContains(t, subscribe("c4", "instance=b hashes=yes")+pass("c4", 28), "hashes")
	require.Contains(t, pass("c4", 18), "c4"+all)
}
