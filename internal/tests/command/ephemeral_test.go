//go:build integration

package command

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Of two slaves that vanish, the ephemeral one is pruned, and the other is given up by selection.
func TestEphemeral_VanishedSlavesLeaveNoProblem(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	addresses := reservePorts(t, 3)
	c := &cluster{t: t, dir: folder(t), seeds: addresses[0]}
	startNode(t, c.dir, "master", "master", "--listen", c.seeds, "--masters", c.seeds, "--work-dir", filepath.Join(c.dir, "master"),
		"--reregister-timeout", "1s", "--small-cluster-hold=-1s", "--ephemeral-prune-age", "1s")
	startSlave := func(name, address, flag string) *node {
		return startNode(t, c.dir, name, "slave", "--listen", address, "--master", c.seeds, "--work-dir", filepath.Join(c.dir, name), "--hostname", name, flag)
	}
	kept, spot := startSlave("kept-host", addresses[1], "--ephemeral=false"), startSlave("spot-host", addresses[2], "--ephemeral")
	testenv.Eventually(t, "there are two slaves", func() bool { return len(c.slaveIDs()) == 2 })
	kept.kill()
	spot.kill()
	testenv.Eventually(t, "only the permanent slave is left", func() bool {
		out, _, _ := runMeros(t, c.args("status")...)
		return strings.Contains(out, "(kept-host) is unreachable") && !strings.Contains(out, "spot-host")
	})

	out, errs, code := runMeros(t, c.args("gone", "--unreachable-for", "1ms", "--yes")...)
	require.Zero(t, code, errs)
	require.Contains(t, out, "kept-host")
	testenv.Eventually(t, "its problem ends", func() bool {
		out, _, _ := runMeros(t, c.args("status")...)
		return strings.Contains(out, "no-slaves") && !strings.Contains(out, "slave-unreachable")
	})
}
