package command

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
	"github.com/meros-project/meros/master/backup"
)

// startWithBackups starts a master and a slave. The user's lines have $PLACE and $KEY.
func startWithBackups(t *testing.T, masterFlags ...string) fileUser {
	c := &cluster{t: t, dir: folder(t)}
	addresses := reservePorts(t, 2)
	c.seeds = addresses[0]
	place, keyFile := filepath.Join(c.dir, "backups"), filepath.Join(c.dir, "backup.key")
	public := strings.TrimSpace(newUser(t).must("backup", "key", keyFile))
	startNode(t, c.dir, "master", slices.Concat([]string{"master", "--listen", c.seeds, "--work-dir", filepath.Join(c.dir, "master"),
		"--backup", place, "--backup-key", public}, masterFlags)...)
	c.slaves = append(c.slaves, startNode(t, c.dir, "slave", "slave", "--listen", addresses[1], "--master", c.seeds,
		"--work-dir", filepath.Join(c.dir, "slave"), "--resources", "cpus:2;mem:512;disk:512"))
	u := newFileUser(t, c)
	u.env = append(u.env, "PLACE="+place, "KEY="+keyFile)
	testenv.Eventually(t, "the status has a backup", func() bool {
		out, _ := u.try("status")
		return strings.Contains(out, "s ago (20")
	})
	return u
}

func TestBackup_CreateListVerify(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	u := startWithBackups(t)
	prints := func(line, want string) { t.Helper(); require.Regexp(t, want, u.sh(true, line)) }
	refuses := func(line, want string) { t.Helper(); require.Regexp(t, want, u.sh(false, line)) }

	u.sh(true, `mkdir in; for i in $(seq 50); do echo $i >in/$i; done; seq 100000 >in/large; meros submit --wait --in in -- true`)
	prints("meros backup create", `wrote backup \S+: 0.1 MiB of state, and 3 files with 0.6 MiB`) // the tree, a pack and the large file
	const copies = "ls -i --full-time $PLACE/data/*/files"
	before := u.sh(true, copies)
	u.sh(true, "meros backup create")
	require.Equal(t, before, u.sh(true, copies), "no file is copied again")

	prints("meros backup list $PLACE", `schedule .*\n.* request .*\n.* request +0.1 MiB +3 \(0.6 MiB\) +meros-`)
	prints("meros backup verify $PLACE --key-file $KEY", `(?s)verified.*Masters: +127.*Files: +3 `)
	prints("meros backup verify $PLACE $(ls $PLACE/backups/* | head -1) --key-file $KEY --json", `"reason": ?"`)
	testenv.Eventually(t, "the cluster has no problem", func() bool {
		out, err := u.try("status", "--check")
		return err == nil && regexp.MustCompile("Problems: +none").MatchString(out)
	})

	refuses("meros backup key other.key; meros backup verify $PLACE --key-file other.key", "wrong key: it is encrypted to .age1")
	refuses("meros backup verify $PLACE none --key-file $KEY", "no such backup")
	refuses("truncate -s -1 $PLACE/data/*/files/*; meros backup verify $PLACE --key-file $KEY", `damaged or truncated: data/\S+/files/`)
	prints("meros backup create; meros backup verify $PLACE --key-file $KEY", "verified")

	refuses("mv $PLACE $PLACE.away; touch $PLACE; meros backup create", "not a directory")
	u.awaitProblem("backup-failed", true)
	u.sh(true, "rm $PLACE; mv -T $PLACE.away $PLACE; meros backup create")
	u.awaitProblem("backup-failed", false)
}

func TestBackup_OnZooKeeper(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	u := startWithBackups(t, "--zk", "zk://"+startZooKeeper(t, zkserver.Options{}).Address+"/test")
	require.Contains(t, u.sh(true, "meros backup create; meros backup verify $PLACE --key-file $KEY"), "verified")
}

func TestBackup_KeyAndFlags(t *testing.T) {
	t.Parallel()
	u, dir := newUser(t), t.TempDir()
	keyFile := filepath.Join(dir, "backup.key")
	public := u.must("backup", "key", keyFile)
	require.Equal(t, public, u.must("backup", "key", keyFile), "an existing key is never replaced")
	key, err := backup.ReadKey(keyFile)
	require.NoError(t, err)
	require.Equal(t, key.Public()[0]+"\n", public)
	stat, err := os.Stat(keyFile)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), stat.Mode())

	u.fails("no such file", "backup", "list", filepath.Join(dir, "typo"))
	u.fails("no such backup", "backup", "verify", dir, "--key-file", keyFile)
	u.fails("--key-file", "backup", "verify", dir)

	private := strings.Fields(string(key.Text()))[4]
	for want, flags := range map[string][]string{
		"--backup: needs --backup-key": {"--backup", dir},
		"--backup-key: needs --backup": {"--backup-key", public},
		"--backup-key: a private key":  {"--backup", dir, "--backup-key", private},
		"--backup-every":               {"--backup", dir, "--backup-key", key.Public()[0], "--backup-every", "-1h"},
		"backup place":                 {"--backup", keyFile, "--backup-key", key.Public()[0]},
	} {
		_, said, code := runMeros(t, append([]string{"master", "--work-dir", filepath.Join(dir, "master")}, flags...)...)
		require.Equal(t, 2, code, said)
		require.Contains(t, said, want)
		require.NotContains(t, strings.ToUpper(said), private)
	}
}
