//go:build integration

package command

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// A plain master moves and gets a secret, moves again, and is joined by two others.
func TestGrowth_Command(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, ports, admin := folder(t), reservePorts(t, 5), newUser(t)
	workDir := func(i int) string { return filepath.Join(dir, fmt.Sprint(i)) }
	start := func(i int, address string, more ...string) *node {
		return startNode(t, dir, fmt.Sprint("master-", i), append([]string{"master", "--work-dir", workDir(i), "--listen", address}, more...)...)
	}
	await := func(args ...string) (out string) {
		testenv.Eventually(t, strings.Join(args, " "), func() bool {
			var err error
			out, err = admin.try(args...)
			return err == nil
		})
		return out
	}
	first := start(0, ports[3])
	await("submit", "--master", ports[3], "--name", "early-job", "--", "true")
	first.kill()

	secret := writeTempFile(t, rand.Text()+rand.Text())
	first = start(0, ports[4], "--masters", ports[4], "--secret-file", secret)
	login := await("ca", "recover", "--work-dir", workDir(0))
	admin.must("login", strings.Trim(strings.Fields(login)[2], "'"))
	first.kill()

	masters := strings.Join(ports[:3], ",")
	for i, address := range ports[:3] {
		start(i, address, "--masters", masters, "--secret-file", secret)
	}
	testenv.Eventually(t, "the first master's credentials name the new list", func() bool {
		state, _ := os.ReadFile(filepath.Join(workDir(0), "pki", "state.json"))
		return strings.Contains(string(state), ports[2])
	})
	login = await("ca", "recover", "--work-dir", workDir(0))
	admin.must("login", "--name", "grown", strings.Trim(strings.Fields(login)[2], "'"))
	testenv.Eventually(t, "three masters vote", func() bool {
		var rows []server.MemberRow
		admin.decode(&rows, "members")
		return len(rows) == 3 && !slices.ContainsFunc(rows, func(m server.MemberRow) bool { return !m.Voter })
	})
	require.Contains(t, await("batch", "list", "--json"), "early-job")
}
