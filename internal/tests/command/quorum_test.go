package command

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// ownedByAnother gives a master's folder to a user who is not root, as services have it. Check fails if something in it is not that user's.
func ownedByAnother(t *testing.T, dir string) (check func()) {
	if os.Geteuid() != 0 {
		t.Log("whose the files are is not looked at: that needs root")
		return func() {}
	}
	const nobody = 65534
	each := func(do func(path string)) {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error { do(path); return err }))
	}
	each(func(path string) { require.NoError(t, os.Lchown(path, nobody, nobody)) })
	return func() {
		files := 0
		each(func(path string) {
			info, err := os.Lstat(path)
			require.NoError(t, err)
			st := info.Sys().(*syscall.Stat_t)
			require.Equal(t, []uint32{nobody, nobody}, []uint32{st.Uid, st.Gid}, path)
			if filepath.Base(path) == "guard" { // a master has run here, and the test starts it as root
				require.NoError(t, os.Lchown(path, 0, 0))
			}
			files++
		})
		require.Greater(t, files, 3)
	}
}

// Two of three masters are lost with their disks. The third goes on, and so does a command; nothing is done while another answers.
func TestASurvivingMasterGoesOnAfterALostQuorum(t *testing.T) {
	testenv.Integration(t) // waits for timeouts in real time
	t.Parallel()
	c := startCluster(t, 3, 1)
	release := c.steady()
	about := c.save(filepath.Join(c.dir, "before"))
	var addresses []string
	for a := range c.masters {
		addresses = append(addresses, a)
	}
	survivor, second, third := c.masters[addresses[0]], c.masters[addresses[1]], c.masters[addresses[2]]
	third.kill()
	survivor.kill()
	testenv.Eventually(t, "the masters are listed where nobody leads", func() bool {
		out, errs, code := runMeros(t, c.args("members")...)
		return code == 1 && strings.Count(out, "does not answer") == 2 && strings.Count(out, "\n") == 4 && strings.Contains(errs, "no master is the leader at the moment")
	})
	recover := []string{"recover-quorum", "--work-dir", filepath.Join(c.dir, survivor.name)}

	out, errs, code := runMeros(t, recover...)
	require.Equal(t, 1, code, errs)
	require.Empty(t, out)
	require.Equal(t, 1, strings.Count(errs, "\n"), errs)
	require.Contains(t, errs, "nothing was changed")
	require.Contains(t, errs, addresses[1])
	require.Contains(t, errs, "its log ends at term")
	survivor.start() // it has not been changed: the two elect a leader
	c.awaitLeader()
	survivor.kill()
	second.kill()

	check := ownedByAnother(t, filepath.Join(c.dir, survivor.name))
	out, errs, code = runMeros(t, recover...)
	require.Zero(t, code, errs)
	require.Contains(t, out, addresses[0]+" is a cluster of its own")
	require.Contains(t, out, addresses[1])
	require.Contains(t, out, addresses[2])
	require.Contains(t, errs, "Revocations that never reached this master are undone")
	check()
	survivor.start()
	testenv.Eventually(t, "it leads, and the command is known", func() bool { return c.leader() == addresses[0] && c.running("steady") == 1 })
	require.Len(t, c.voters(), 1)

	// One that was not quite lost is not let in again as it was.
	second.start()
	require.Equal(t, 1, second.exit())
	require.Contains(t, lastLine(second.said()), "was recovered without this master")
	c.join("again", addresses[1])
	require.Len(t, c.voters(), 2)
	after := c.save(filepath.Join(c.dir, "after"))
	require.Equal(t, about.ClusterID, after.ClusterID)
	require.Greater(t, after.Reign, about.Reign)
	release()

	_, errs, code = runMeros(t, "recover-quorum", "--work-dir", filepath.Join(c.dir, "nothing"))
	require.Equal(t, 1, code)
	require.Contains(t, errs, "is not a master's data directory")
	require.NoDirExists(t, filepath.Join(c.dir, "nothing"))
	_, errs, code = runMeros(t, "recover-quorum")
	require.Equal(t, 2, code)
	require.Contains(t, errs, "--work-dir")
}

// The emptied master does not vote, and the other cannot elect itself.
func TestRecoverQuorum_AfterOneOfTwoMastersIsEmptied(t *testing.T) {
	testenv.Integration(t) // waits for timeouts in real time
	t.Parallel()
	c := startCluster(t, 2, 1)
	release := c.steady()
	addresses := strings.Split(c.seeds, ",")
	intact, emptied := c.masters[addresses[0]], c.masters[addresses[1]]
	emptiedDir := filepath.Join(c.dir, emptied.name)
	emptied.kill()
	require.NoError(t, os.RemoveAll(emptiedDir))
	testenv.Eventually(t, "the other has stopped leading, and so cannot refill it", func() bool {
		_, errs, _ := runMeros(t, c.args("members")...)
		return strings.Contains(errs, "no master is the leader")
	})
	emptied.start()
	testenv.Eventually(t, "the log names the way on", func() bool { return strings.Contains(emptied.said(), "as one of two has") })

	emptied.kill()
	intact.kill()
	_, errs, code := runMeros(t, "recover-quorum", "--work-dir", filepath.Join(c.dir, intact.name))
	require.Zero(t, code, errs)
	intact.start()
	require.NoError(t, os.RemoveAll(emptiedDir))
	c.join(emptied.name, addresses[1])

	require.Len(t, c.voters(), 2)
	testenv.Eventually(t, "the command is known", func() bool { return c.running("steady") == 1 })
	release()
}

// The operator chooses among survivors by their logs, which only a master's certificate may ask for.
func TestRecoverQuorumAsksWithTheMastersCredentials(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, first := initCluster(t)
	second := c.join("master")
	c.login()
	testenv.Eventually(t, "the second master votes", func() bool { return c.member(second).Voter })

	c.nodes[first].kill()
	c.admin.fails("its log ends at term", "recover-quorum", "--work-dir", c.workDir(first))
}
