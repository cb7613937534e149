//go:build integration

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestServers_OutliveTheReaderOfTheirLog(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 2)
	reader, log, err := os.Pipe()
	require.NoError(t, err)
	defer log.Close()
	require.NoError(t, reader.Close())

	for i, args := range [][]string{{"master", "--masters"}, {"slave", "--master"}} {
		cmd := exec.Command(binary, append(args, addresses[0], "--listen", addresses[i], "--work-dir", filepath.Join(dir, args[0]))...)
		cmd.Stdout, cmd.Stderr = log, log
		harness.Background(t, cmd)
	}
	c := &cluster{t: t, seeds: addresses[0]}
	c.awaitLeader()

	out, errs, _ := runMeros(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--", "grep", "SigIgn", "/proc/self/status")...)
	require.Equal(t, "SigIgn:\t0000000000000000\n", out, errs)
}

// A host is installed again, with attributes that do not mean what they seem to.
func TestSlave_Reinstalled(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, u := startCluster(t, 1, 1), newUser(t)
	u.env = append(u.env, "MEROS_MASTER="+c.seeds)
	c.awaitSlaves()
	second := startNode(t, c.dir, "again", "slave", "--listen", harness.Address(t), "--master", c.seeds, "--hostname", "slave-1",
		"--work-dir", filepath.Join(c.dir, "again"), "--attributes", "rack:007;level:7;zone:a;zone:b")
	awaitConnected := func(n int) {
		testenv.Eventually(t, "the slaves are connected", func() bool { return strings.Count(u.must("slaves", "--json"), `"connected"`) == n })
	}
	awaitConnected(2)

	require.Regexp(t, `read as a number.*written=007 read=7`, second.said())
	require.NotContains(t, second.said(), "attribute=level")
	require.Regexp(t, `only its first value.*first=zone:a repeat=zone:b`, second.said())
	require.Regexp(t, `"zone": ?"a"`, u.must("slaves", "--json"))

	u.fails("is ambiguous", "drain", "slave-1")
	c.slaves[0].kill()
	awaitConnected(1)
	u.fails("is ambiguous", "gone", "--yes", "slave-1")
	u.fails("is ambiguous", "drain", "--gone", "--yes", "slave-1")
	u.must("drain", "--wait", "slave-1")
	require.Regexp(t, `(?m)^s-2 .*drained`, u.must("slaves"))
	u.must("reactivate", "slave-1")
}
