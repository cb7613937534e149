package command

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// flipText flips one bit in every copy of a text in a file.
func flipText(t *testing.T, path, text string) {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.Contains(content, []byte(text)), "%s has no %q", path, text)
	flipped := []byte(text)
	flipped[0] ^= 1
	require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(content, []byte(text), flipped), 0o600))
}

// A master whose directory was emptied starts with its usual flags, and gets the state and its vote back.
func TestRefillEmptyMaster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 0)
	address := strings.Split(c.seeds, ",")[0]
	victim := c.masters[address]
	dir := filepath.Join(c.dir, victim.name)
	testenv.Eventually(t, "the master has the quota", func() bool {
		runMeros(t, c.args("quota", "precious", "--limit", "cpus:7")...)
		content, _ := os.ReadFile(filepath.Join(dir, "raft.journal"))
		return bytes.Contains(content, []byte("precious"))
	})
	victim.kill()
	require.NoError(t, os.RemoveAll(dir))

	victim.start()
	testenv.Eventually(t, "it leads with the state", func() bool {
		runMeros(t, c.args("members", "--transfer", address)...)
		out, _, _ := runMeros(t, c.args("quota", "precious")...)
		return c.leader() == address && strings.Contains(out, "7")
	})
}

// A master with a damaged journal exits, changes nothing while it cannot be refilled, and gets its
// state and its vote back with the command that its message names.
func TestRefillDamagedMaster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, 0)
	addresses := strings.Split(c.seeds, ",")
	victim, peers := c.masters[addresses[0]], strings.Join(addresses[1:], ",")
	dir := filepath.Join(c.dir, victim.name)
	journal := filepath.Join(dir, "raft.journal")
	// A master that starts late gets its first entries with the configuration, which skips the journal.
	testenv.Eventually(t, "the master has journaled a change of the quota", func() bool {
		for _, limit := range []string{"cpus:6", "cpus:7"} {
			if _, _, code := runMeros(t, c.args("quota", "precious", "--limit", limit)...); code != 0 {
				return false
			}
		}
		content, _ := os.ReadFile(journal)
		return bytes.Contains(content, []byte("precious"))
	})
	_, errs, code := runMeros(t, "verify", "--work-dir", dir)
	require.Equal(t, 1, code)
	require.Contains(t, errs, "Stop the master first")
	victim.kill()
	out, errs, code := runMeros(t, "verify", "--work-dir", dir)
	require.Zero(t, code, errs)
	require.Contains(t, out, "ok: "+dir+": master m-")

	require.NoError(t, os.Truncate(journal, 1<<19))
	for _, args := range [][]string{{"verify", "--work-dir", dir}, victim.args} {
		_, errs, code = runMeros(t, args...)
		require.Equal(t, 1, code)
		require.Contains(t, errs, journal+" is damaged")
		require.Contains(t, errs, "--refill-from ")
	}
	require.Contains(t, errs, "--refill-from "+peers+".")

	_, errs, code = runMeros(t, append(victim.args, "--refill-from", reservePorts(t, 1)[0])...)
	require.Equal(t, 1, code)
	require.Contains(t, errs, "the refill failed, and can be repeated")
	require.FileExists(t, journal)

	testenv.Eventually(t, "another master leads", func() bool { return c.leader() != addresses[0] })
	victim.args = append(victim.args, "--refill-from", peers)
	victim.start()
	testenv.Eventually(t, "it has its vote back", func() bool {
		select {
		case <-victim.process.Done(): // the leader changed meanwhile; a service manager does the same
			victim.start()
		default:
		}
		_, err := os.Stat(filepath.Join(dir, server.WantsVoteFile))
		return strings.Contains(c.voters()[addresses[0]].ID, ".refill-") && os.IsNotExist(err)
	})
	id := c.voters()[addresses[0]].ID
	victim.kill()
	victim.start() // the flag leaves an intact directory alone
	c.change("--transfer", addresses[0])
	testenv.Eventually(t, "it leads with the state", func() bool {
		out, _, _ := runMeros(t, c.args("quota", "precious")...)
		return c.leader() == addresses[0] && strings.Contains(out, "7")
	})
	require.Equal(t, id, c.voters()[addresses[0]].ID)
	require.Len(t, c.voters(), 3)
}

func TestVerifyOtherKinds(t *testing.T) {
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 2)
	data := filepath.Join(dir, "data")
	dev := startNode(t, dir, "dev", "dev", "--listen", addresses[0], "--slave-listen", addresses[1], "--work-dir", data)
	testenv.Eventually(t, "a command runs", func() bool {
		_, _, code := runMeros(t, "run", "--master", addresses[0], "--cpus", "0.1", "--mem", "32", "--", "true")
		return code == 0
	})
	_, errs, code := runMeros(t, "quota", "precious", "--master", addresses[0], "--limit", "cpus:7")
	require.Zero(t, code, errs)
	dev.kill()
	file := filepath.Join(dir, "state.db")
	s, err := store.Open(file)
	require.NoError(t, err)
	_, err = store.Put(t.Context(), s, "job", []byte("precious"), store.Any)
	require.NoError(t, err)
	require.NoError(t, s.Close())

	var out strings.Builder
	require.NoError(t, server.Verify(&out, data))
	require.NoError(t, server.Verify(&out, file))
	require.Regexp(t, `^ok: .*/master: standalone master m-.*\nok: .*/slave: slave, \d+ journal records.*\nok: .*: framework store, 1 keys\n$`, out.String())

	flipText(t, filepath.Join(data, "master", "standalone.db"), "precious")
	require.NoError(t, os.WriteFile(filepath.Join(data, "slave", "meta", "journal"), bytes.Repeat([]byte("not a journal"), 100), 0o600))
	flipText(t, file, "precious")
	err = server.Verify(&out, data)
	require.ErrorContains(t, err, "standalone.db is damaged")
	require.ErrorContains(t, err, "meta/journal")
	require.ErrorContains(t, server.Verify(&out, file), "state.db is damaged")
	require.ErrorContains(t, server.Verify(&out, t.TempDir()), "must be the work directory of")
	require.ErrorContains(t, server.Verify(&out, ""), "is required")
}
