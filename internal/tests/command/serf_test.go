//go:build integration

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestSerfPageRuns runs the commands of serfSection with a real Serf agent.
func TestSerfPageRuns(t *testing.T) {
	testenv.Programs(t, "serf")
	t.Parallel()
	dir, own := folder(t), reservePorts(t, 4)
	key, err := exec.Command("serf", "keygen").Output()
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "gossip.key"), key, 0o600))
	here := strings.NewReplacer("127.0.0.1:5050", own[0], "127.0.0.1:7946", own[1], "127.0.0.1:7947", own[2], "127.0.0.1:7373", own[3],
		"KEY", strings.TrimSpace(string(key)), "gossip.key", filepath.Join(dir, "gossip.key"), "--work-dir master", "--work-dir "+filepath.Join(dir, "master"))
	var commands [][]string
	for _, line := range commandsOf(t, serfSection) {
		commands = append(commands, strings.Fields(here.Replace(line))[1:])
	}
	require.Len(t, commands, 4)

	master := startNode(t, dir, "master", commands[0]...)
	testenv.Eventually(t, "the master gossips", func() bool { return strings.Contains(master.said(), "gossiping") })
	agent := exec.Command("serf", commands[1]...)
	harness.Background(t, agent)
	var listed string
	testenv.Eventually(t, "serf lists the leader", func() bool {
		out, _ := exec.Command("serf", commands[2]...).Output()
		listed = regexp.MustCompile(`(?m)^master-\S+ +\S+ +alive .*leader=.*$`).FindString(string(out))
		return listed != ""
	})
	for _, tag := range []string{"role=master", "address=" + own[0], "leader=1", "version=", "keys=", "meros-cluster=meros"} {
		require.Contains(t, listed, tag)
	}
	out, errs, code := runMeros(t, commands[3]...)
	require.Zero(t, code, errs)
	require.Regexp(t, `(?m)^web-1 +`+own[2]+` +web +alive`, out)
	require.Contains(t, out, "master-"+own[0])
}
