//go:build integration

package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// A backupsPage carries out docs/backups.md. Each restore follows the loss of all masters.
type backupsPage struct {
	t       *testing.T
	dir     string
	user    cliUser
	names   []string          // of the original's masters
	here    map[string]string // words of the page, and what stands for them
	masters []*node           // of the original
	losses  int
	ran     []string
}

func TestTheBackupsPageRuns(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	ports := reservePorts(t, 6)
	p := &backupsPage{t: t, dir: folder(t), user: newUser(t), names: ports[:3]}
	p.here = map[string]string{"10.0.0.1:5050": ports[0], "10.0.0.2:5050": ports[1], "10.0.1.1:5050": ports[3], "10.0.1.2:5051": ports[4],
		"10.0.0.1:5050,10.0.0.2:5050,10.0.0.3:5050": strings.Join(p.names, ","), "SLAVE": ports[5]}
	for _, path := range []string{"backup.key", "cluster.secret", "state.snapshot", "/mnt/backups", "/var/lib/meros-staging",
		"/var/lib/meros-staging-slave", "/var/lib/meros-restored"} {
		p.here[path] = filepath.Join(p.dir, filepath.Base(path))
	}
	require.NoError(t, os.WriteFile(p.here["cluster.secret"], []byte("6f1c0a9e4b7d2835c1e0f9a8b7d6e5f4"), 0o600))
	for _, line := range commandsOf(t, "docs/backups.md") {
		if strings.HasPrefix(line, "sudo ") { // internal/tests/systemd runs it
			continue
		}
		t.Log(line)
		p.run(strings.Fields(line)[1:])
	}
	require.Equal(t, []string{"backup key", "master", "backup create", "backup list", "backup verify", "backup restore", "master",
		"backup restore", "master", "ca recover", "login", "token create", "master", "backup restore", "status", "resume",
		"backup copy", "master", "ca recover", "login", "token create", "slave", "status", "resume", "snapshot save", "snapshot restore"}, p.ran)
}

// local returns a command's words for this machine, on which each master has its own /var/lib/meros.
func (p *backupsPage) local(words []string, master int) []string {
	p.here["/var/lib/meros"] = filepath.Join(p.dir, fmt.Sprintf("master-%d-%d", master, p.losses))
	p.here["10.0.0.1:5050"] = p.names[master]
	args := slices.Clone(words)
	for i, word := range args {
		if here, ok := p.here[word]; ok {
			args[i] = here
		}
	}
	return args
}

// carry runs a command, again while the masters elect their leader.
func (p *backupsPage) carry(args ...string) (out string) {
	testenv.Eventually(p.t, strings.Join(args, " "), func() bool {
		var err error
		if out, err = p.user.try(args...); err != nil {
			p.t.Log(err)
		}
		return err == nil
	})
	return strings.TrimSpace(out)
}

func (p *backupsPage) run(words []string) {
	t, what, args := p.t, words[0], p.local(words, 0)
	if slices.Contains([]string{"backup", "ca", "token", "snapshot"}, what) {
		what += " " + words[1]
	}
	p.ran = append(p.ran, what)
	switch what {
	case "backup key":
		p.here["PUBLIC_KEY"] = p.carry(args...)
	case "master":
		p.startMasters(words)
	case "backup create":
		p.addWork()
		p.carry(args...)
	case "backup list", "backup verify":
		require.Contains(t, p.carry(args...), "meros-")
	case "backup restore":
		if slices.Contains(words, "--zk") { // TestBackupRestore_ZooKeeper runs it
			require.NoError(t, parses(args))
			return
		}
		for _, n := range p.masters {
			n.kill()
		}
		p.losses++
		require.Contains(t, p.user.must(p.local(words, 0)...), "restored: backup ")
	case "backup copy":
		require.Contains(t, p.user.must(args...), "copied: backup ")
	case "ca recover":
		p.here["ADMIN_TOKEN"] = strings.Trim(strings.Fields(p.carry(args...))[2], "'")
	case "token create":
		p.here["MASTER_TOKEN"] = p.carry(args...)
		p.here["SLAVE_TOKEN"] = p.here["MASTER_TOKEN"]
	case "slave":
		startNode(t, p.dir, "staging-slave", args...)
		p.awaitMembers(1, p.here["10.0.1.2:5051"])
	case "status":
		testenv.Eventually(t, "the status shows the hold", func() bool {
			out, _ := p.user.try(args...)
			return strings.Contains(out, "cluster-on-hold")
		})
	case "resume":
		p.carry(args...)
		out, _ := p.user.try("status")
		require.NotContains(t, out, "cluster-on-hold")
		p.requireWork()
		if !slices.Contains(p.ran, "backup copy") { // a copy of a backup from during that work would ask for --yes
			p.carry("backup", "create")
		}
	default:
		p.carry(args...)
	}
}

func (p *backupsPage) startMasters(words []string) {
	start := func(i int) *node {
		return startNode(p.t, p.dir, fmt.Sprint("master-", len(p.ran), "-", i), p.local(words, i)...)
	}
	switch {
	case slices.Contains(words, "/var/lib/meros-staging"):
		start(0)
	case slices.Contains(words, "--join-token"):
		p.masters = append(p.masters, start(1))
		p.awaitMembers(2, p.here["SLAVE"])
	case slices.Contains(words, "--masters"):
		p.masters = []*node{start(0), start(1), start(2)}
		if p.losses > 0 {
			p.awaitMembers(3, p.here["SLAVE"])
		}
	default:
		p.masters = []*node{start(0)}
	}
}

func (p *backupsPage) awaitMembers(voters int, slave string) {
	testenv.Eventually(p.t, fmt.Sprint(voters, " masters vote, and only this slave is connected: ", slave), func() bool {
		var rows []server.MemberRow
		p.user.decode(&rows, "members")
		rows = slices.DeleteFunc(rows, func(m server.MemberRow) bool { return m.Voter })
		return len(rows) == 1 && rows[0].Address == slave && rows[0].State == "connected" && p.countVoters() == voters
	})
}

func (p *backupsPage) countVoters() int {
	var rows []server.MemberRow
	p.user.decode(&rows, "members")
	return len(slices.DeleteFunc(rows, func(m server.MemberRow) bool { return !m.Voter }))
}

// addWork signs in, and gives the cluster a slave and a job that waits.
func (p *backupsPage) addWork() {
	login := p.carry(p.local([]string{"ca", "recover", "--work-dir", "/var/lib/meros"}, 0)...)
	p.carry("login", strings.Trim(strings.Fields(login)[2], "'"))
	token := p.carry("token", "create", "--join", "--group", "slave")
	startNode(p.t, p.dir, "slave", "slave", "--work-dir", filepath.Join(p.dir, "slave"), "--listen", p.here["SLAVE"], "--join-token", token)
	p.awaitMembers(3, p.here["SLAVE"])
	p.carry("submit", "--name", "kept", "--cpus", "0.1", "--mem", "32", "--hold", "--", "true")
}

func (p *backupsPage) requireWork() {
	require.Contains(p.t, p.carry("batch", "list"), "kept")
	require.Equal(p.t, "hello", p.carry("run", "--cpus", "0.1", "--mem", "32", "--", "echo", "hello"))
}

// A job's output comes back into another directory, and into a copy.
func TestBackupRestore_Files(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	keys, place := filepath.Join(t.TempDir(), "key"), t.TempDir()
	public := strings.TrimSpace(newUser(t).must("backup", "key", keys))
	c := &cluster{t: t, dir: folder(t)}
	addresses := reservePorts(t, 3)
	c.seeds = addresses[0]
	lost := startNode(t, c.dir, "lost", "master", "--listen", addresses[0], "--work-dir", filepath.Join(c.dir, "lost"), "--backup", place, "--backup-key", public)
	c.slaves = []*node{startNode(t, c.dir, "slave", "slave", "--listen", addresses[1], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"))}
	u := newFileUser(t, c)
	id := strings.TrimSpace(u.sh(true, "meros submit --cpus 0.1 --mem 32 --out result -- sh -c 'echo kept >result' 2>/dev/null"))
	u.sh(true, "meros batch wait "+id+" && meros backup create")
	lost.kill()
	require.NoError(t, os.RemoveAll(filepath.Join(c.dir, "lost")))

	for verb, address := range map[string]string{"restore": addresses[0], "copy": addresses[2]} {
		dir := filepath.Join(c.dir, verb)
		args := []string{"backup", verb, place, "--key-file", keys, "--work-dir", dir, "--advertise", address}
		u.must(args...)
		startNode(t, c.dir, verb, "master", "--listen", address, "--work-dir", dir)
		testenv.Eventually(t, "the output is there", func() bool {
			_, err := u.try("fetch", id, filepath.Join(u.dir, verb), "--master", address)
			return err == nil
		})
		require.Equal(t, "kept\n", u.sh(true, "find "+verb+" -name result | xargs cat"))
	}
}

// A cluster with TLS is neither founded nor restored in a path that any client of ZooKeeper may read.
func TestBackupRestore_ZooKeeperNeedsAPassword(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	zk, u, dir := startZooKeeper(t, zkserver.Options{}), newUser(t), folder(t)
	keys, place, address := filepath.Join(dir, "key"), t.TempDir(), reservePorts(t, 1)[0]
	public := strings.TrimSpace(u.must("backup", "key", keys))
	open, protected := "zk://"+zk.Address, "zk://meros:secret@"+zk.Address
	const refusal = "any client of ZooKeeper could read"

	first := filepath.Join(dir, "first")
	printed := regexp.MustCompile(`(?m)^  meros .*`).FindAllString(u.must("init", "--work-dir", first, "--listen", address), -1)
	master := []string{"master", "--listen", address, "--work-dir", first, "--backup", place, "--backup-key", public, "--zk"}
	u.fails(refusal, append(master, open+"/first")...)
	lost := startNode(t, dir, "first", append(master, protected+"/first")...)
	u.must(splitWords(t, printed[len(printed)-1])[1:]...) // meros login
	testenv.Eventually(t, "there is a backup", func() bool { _, err := u.try("backup", "create"); return err == nil })
	snapshot := filepath.Join(dir, "snapshot")
	u.must("snapshot", "save", snapshot)
	lost.kill()

	u.fails(refusal, "snapshot", "restore", snapshot, "--zk", open+"/second")
	restore := []string{"backup", "restore", place, "--key-file", keys, "--listen", address, "--work-dir", filepath.Join(dir, "second"), "--zk"}
	u.fails(refusal, append(restore, open+"/second")...)
	u.must(append(restore, protected+"/second")...)
}

func TestBackupRestore_ZooKeeper(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	zk, u, dir := startZooKeeper(t, zkserver.Options{}), newUser(t), folder(t)
	keys, place, address := filepath.Join(dir, "key"), t.TempDir(), reservePorts(t, 1)[0]
	public := strings.TrimSpace(u.must("backup", "key", keys))
	flags := func(name string) []string {
		return []string{"--listen", address, "--work-dir", filepath.Join(dir, name), "--zk", "zk://" + zk.Address + "/" + name}
	}
	start := func(name string) *node {
		return startNode(t, dir, name, append([]string{"master", "--backup", place, "--backup-key", public}, flags(name)...)...)
	}
	restore := func(name string) []string {
		return append([]string{"backup", "restore", place, "--key-file", keys}, flags(name)...)
	}
	await := func(want string, args ...string) {
		testenv.Eventually(t, strings.Join(args, " "), func() bool {
			out, _ := u.try(append(args, "--master", address)...)
			return strings.Contains(out, want)
		})
	}
	lost := start("lost")
	await("wrote backup", "backup", "create")
	lost.kill()
	u.fails("holds a cluster", restore("lost")...)

	waiting := start("restored")
	testenv.Eventually(t, "the master waits", func() bool { return strings.Contains(waiting.said(), "holds backups") })
	u.must(restore("restored")...)
	require.Equal(t, 1, waiting.exit())
	require.Contains(t, waiting.said(), "start it again")
	waiting.start()
	await("cluster-on-hold", "status")
}
