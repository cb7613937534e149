//go:build integration

package command

import (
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

func TestReplicas_Command(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, names, admin := folder(t), reservePorts(t, 3), newUser(t)
	secret := filepath.Join(dir, "secret")
	workDir := func(i int) string { return filepath.Join(dir, names[i]) }
	args := func(i int) []string {
		return []string{"master", "--work-dir", workDir(i), "--masters", strings.Join(names, ","), "--secret-file", secret, "--advertise", names[i]}
	}
	admin.fails("--secret-file", args(0)...)
	require.NoError(t, os.WriteFile(secret, []byte("6f1c0a9e4b7d2835c1e0f9a8b7d6e5f4\r\n"), 0o600))
	admin.fails("must not be set with --id", append(args(0), "--id", "a")...)

	start := func(i int) *node { return startNode(t, dir, fmt.Sprint("master-", i), args(i)...) }
	var nodes []*node
	for i := range names {
		nodes = append(nodes, start(i))
	}
	var login string
	testenv.Eventually(t, "a replica prints a login", func() bool {
		login, _ = admin.try("ca", "recover", "--work-dir", workDir(1))
		return login != ""
	})
	admin.must("login", strings.Trim(strings.Fields(login)[2], "'"))
	awaitVoters := func(without string) (rows []server.MemberRow) {
		testenv.Eventually(t, "three masters vote", func() bool {
			admin.decode(&rows, "members")
			return len(rows) == 3 && !slices.ContainsFunc(rows, func(m server.MemberRow) bool { return !m.Voter || m.ID == without })
		})
		return rows
	}
	lost := awaitVoters("")[0]
	for _, n := range nodes {
		n.kill()
	}
	require.NoError(t, os.RemoveAll(workDir(slices.Index(names, lost.Address))))
	for i := range names {
		nodes[i] = start(i)
	}
	awaitVoters(lost.ID)

	// Every log is lost, and a snapshot is restored beside one replica's credentials.
	snapshot := filepath.Join(dir, "snapshot")
	admin.must("snapshot", "save", snapshot)
	for i, n := range nodes {
		n.kill()
		require.NoError(t, os.Rename(workDir(i), workDir(i)+".old"))
	}
	admin.must("snapshot", "restore", snapshot, "--work-dir", workDir(1), "--advertise", names[1])
	require.NoError(t, os.Rename(filepath.Join(workDir(1)+".old", "pki"), filepath.Join(workDir(1), "pki")))
	for i := range names {
		start(i)
	}
	awaitVoters("")
}
