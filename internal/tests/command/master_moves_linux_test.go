//go:build integration

package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access/pki"
)

// A master of a cluster made by meros init restarts on another host, and its refusal names the way.
func TestMasterMoves(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, first := initCluster(t)
	c.login()
	var old string
	for range 2 {
		old = c.join("master")
		testenv.Eventually(t, old+" votes", func() bool { return c.member(old).Voter })
	}
	moved, address := c.nodes[old], strings.Replace(old, "127.0.0.1", "127.0.0.2", 1)
	moved.kill()
	for i, arg := range moved.args {
		if arg == old {
			moved.args[i] = address
		}
	}
	moved.start()
	require.NotZero(t, moved.exit())
	log, err := os.ReadFile(moved.log)
	require.NoError(t, err)
	advice := regexp.MustCompile(`run meros (members --add \S+ --id \S+)`).FindSubmatch(log)
	require.NotNil(t, advice, "%s", log)

	c.admin.must(strings.Fields(string(advice[1]))...)

	// A copy of another master's directory must not take the recorded address for its own.
	copied := filepath.Join(c.dir, "copied")
	require.NoError(t, os.CopyFS(copied, os.DirFS(filepath.Join(c.workDir(first), "pki"))))
	_, err = pki.Open(t.Context(), pki.Config{Dir: copied, Address: address})
	require.ErrorContains(t, err, "is not for host 127.0.0.2")

	moved.start()
	testenv.Eventually(t, "the master votes and answers at its new address", func() bool {
		_, err := c.admin.try("members", "--transfer", address)
		return err == nil && c.admin.leader() == address
	})
}
