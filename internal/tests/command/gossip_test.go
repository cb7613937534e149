package command

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election/discovery"
	"github.com/meros-project/meros/internal/cli/server"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// keyFile writes a key of gossip to a file.
func keyFile(t *testing.T, fill byte) (path string, key []byte) {
	key = bytes.Repeat([]byte{fill}, 32)
	path = filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(path, []byte(base64.StdEncoding.EncodeToString(key)+"\n"), 0o600))
	return path, key
}

func TestAnyProgramWithTheKeyIsListedByTheGossip(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 3)
	file, key := keyFile(t, 'k')
	startNode(t, dir, "master", "master", "--listen", addresses[0], "--gossip", addresses[1], "--expect", "1", "--gossip-key", file, "--work-dir", filepath.Join(dir, "m"))
	startNode(t, dir, "slave", "slave", "--listen", addresses[2], "--gossip", "127.0.0.1:0", "--join", addresses[1], "--gossip-key", file,
		"--work-dir", filepath.Join(dir, "s"))

	database, err := discovery.New(discovery.Config{Name: "db-1", Bind: "127.0.0.1:0", Key: key, Cluster: "meros", Join: []string{addresses[1]},
		Tags: map[string]string{discovery.TagRole: "database", discovery.TagAddress: "127.0.0.1:5432", "shard": "7"}})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- database.Run(ctx) }()
	defer func() {
		cancel()
		require.NoError(t, <-ended)
	}()
	var rows []server.MemberRow
	testenv.Eventually(t, "all three are listed", func() bool {
		rows = list[server.MemberRow](t, "members", "--join", addresses[1], "--gossip-key", file)
		return len(rows) == 3 && rows[1].Leader
	})
	require.Equal(t, []string{"database", "master", "slave"}, []string{rows[0].Role, rows[1].Role, rows[2].Role})
	require.Equal(t, server.MemberRow{ID: "db-1", Address: "127.0.0.1:5432", Role: "database", State: "alive",
		Tags: map[string]string{discovery.TagRole: "database", discovery.TagAddress: "127.0.0.1:5432", "shard": "7"}}, rows[0])
	require.Equal(t, addresses[0], rows[1].Address)
	table, errs, code := runMeros(t, "members", "--join", addresses[1], "--gossip-key", file)
	require.Zero(t, code, errs)
	require.Contains(t, table, "alive, leader")
	require.Contains(t, table, "db-1")

	// Gossip is a hint: one that says that it leads, in the highest of reigns, is no master for that, and in no slave's way.
	masters := func() (found []server.MemberRow) {
		for _, m := range list[server.MemberRow](t, "members", "--master", addresses[0]) {
			if m.Role == "master" {
				found = append(found, m)
			}
		}
		return found
	}
	require.NoError(t, database.UpdateTags(map[string]string{discovery.TagRole: discovery.RoleMaster}))
	require.NoError(t, database.Lead(1<<40))
	testenv.Eventually(t, "the gossip believes it", func() bool {
		rows := list[server.MemberRow](t, "members", "--join", addresses[1], "--gossip-key", file)
		return len(rows) == 3 && rows[0].Leader
	})
	require.Len(t, masters(), 1)
	require.Equal(t, addresses[0], masters()[0].Address)
	require.True(t, masters()[0].Leader)
	late := reservePorts(t, 1)[0]
	_, port, err := net.SplitHostPort(late)
	require.NoError(t, err)
	startNode(t, dir, "late", "slave", "--listen", "0.0.0.0:"+port, "--insecure", "--gossip", "127.0.0.1:0", "--join", addresses[1], "--gossip-key", file, "--work-dir", filepath.Join(dir, "late"))
	testenv.Eventually(t, "the slaves are with their master, whatever is said", func() bool {
		return len(slices.DeleteFunc(list[server.MemberRow](t, "members", "--master", addresses[0]), func(m server.MemberRow) bool { return m.Role != "slave" || m.State != "connected" })) == 2
	})
	for _, from := range [][]string{{"--master", addresses[0]}, {"--join", addresses[1], "--gossip-key", file}} {
		testenv.Eventually(t, "a slave that listens on all addresses is listed at one that can be reached", func() bool {
			return slices.ContainsFunc(list[server.MemberRow](t, append([]string{"members"}, from...)...), func(m server.MemberRow) bool { return m.Role == "slave" && strings.HasSuffix(m.Address, late) })
		})
	}
	require.NoError(t, database.Lead(0))
	require.NoError(t, database.UpdateTags(map[string]string{discovery.TagRole: "database"}))

	wrong, _ := keyFile(t, 'w')
	var strangers []*backgroundRun
	for _, args := range [][]string{{"--gossip-key", wrong}, {}, {"--gossip-key", file, "--cluster", "other"}} {
		strangers = append(strangers, background(t, append([]string{"members", "--join", addresses[1]}, args...)...))
	}
	for _, s := range strangers {
		require.Equal(t, 1, s.wait(), "%v: %s", s.cmd.Args, s.stdout.String())
		require.Empty(t, s.stdout.String())
		require.Equal(t, 1, strings.Count(s.stderr.String(), "\n"), s.stderr.String())
		require.Contains(t, s.stderr.String(), addresses[1])
		require.Contains(t, s.stderr.String(), "--gossip-key")
	}
	_, errs, code = runMeros(t, "members", "--join", addresses[1], "--gossip-key", "/none")
	require.Equal(t, 2, code)
	require.Contains(t, errs, "/none")
}

func TestTheKeyOfTheGossipIsChangedWhileItRuns(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 3)
	text := func(fill byte) string {
		return base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{fill}, 32)) + "\n"
	}
	write := func(path, content string) {
		require.NoError(t, os.WriteFile(path+".new", []byte(content), 0o600))
		require.NoError(t, os.Rename(path+".new", path))
	}
	files := []string{filepath.Join(dir, "master.key"), filepath.Join(dir, "slave.key")}
	for _, f := range files {
		write(f, "# of the gossip\n"+text('o'))
	}
	startNode(t, dir, "master", "master", "--listen", addresses[0], "--gossip", addresses[1], "--expect", "1", "--gossip-key", files[0], "--work-dir", filepath.Join(dir, "m"))
	startNode(t, dir, "slave", "slave", "--listen", addresses[2], "--gossip", "127.0.0.1:0", "--join", addresses[1], "--gossip-key", files[1],
		"--work-dir", filepath.Join(dir, "s"))
	mark := func(fill byte) string { return fmt.Sprintf("%.4x", sha256.Sum256(bytes.Repeat([]byte{fill}, 32))) }
	client := filepath.Join(dir, "client.key")
	agree := func(keys, want string) {
		write(client, keys)
		testenv.Eventually(t, "both have the keys "+want, func() bool {
			out, _, code := runMeros(t, "members", "--json", "--join", addresses[1], "--gossip-key", client)
			return code == 0 && strings.Count(out, `"keys": "`+want+`"`) == 2 && strings.Count(out, `"alive"`) == 2
		})
	}
	agree(text('o'), mark('o'))
	for _, step := range []struct{ keys, want string }{
		{text('o') + text('n'), mark('o') + " " + mark('n')},
		{text('n') + text('o'), mark('n') + " " + mark('o')},
		{text('n'), mark('n')},
	} {
		for _, f := range files {
			write(f, step.keys)
		}
		agree(step.keys, step.want)
	}
	write(files[0], "nonsense")
	agree(text('n'), mark('n'))
}

func TestMoreMastersThanExpectedAreRefused(t *testing.T) {
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 6)
	args := func(i int) []string {
		return []string{"master", "--listen", addresses[i], "--gossip", addresses[3+i], "--join", addresses[3], "--expect", "2",
			"--work-dir", filepath.Join(dir, "m-"+addresses[i])}
	}
	startNode(t, dir, "master-1", args(0)...)
	startNode(t, dir, "master-2", args(1)...)
	seeds := strings.Join(addresses[:2], ",")
	testenv.Eventually(t, "two form a cluster", func() bool { return len(list[server.MemberRow](t, "members", "--master", seeds)) == 2 })
	_, errs, code := runMeros(t, args(2)...)
	require.Equal(t, 2, code, errs)
	require.Contains(t, lastLine(errs), "3 masters were discovered")
	require.Contains(t, lastLine(errs), addresses[0])
	require.Len(t, list[server.MemberRow](t, "members", "--master", seeds), 2)
}

// Three masters that are told to expect three have met, and are told of a fourth address that nobody answers at. Behind it three others appear. Whoever hears
// of more than three ends, and says so in one line; the others wait for those, or find that three are left. There are never two clusters.
func TestSixMastersThatExpectThreeFormNeverTwoClusters(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	dir, addresses := folder(t), reservePorts(t, 12)
	start := func(i int, join ...int) *node {
		args := []string{"master", "--listen", addresses[i], "--gossip", addresses[6+i], "--expect", "3", "--work-dir", filepath.Join(dir, fmt.Sprint("m-", i))}
		for _, j := range join {
			args = append(args, "--join", addresses[6+j])
		}
		return startNode(t, dir, fmt.Sprint("master-", i), args...)
	}
	var early, late []*node
	for i := range 3 {
		early = append(early, start(i, 0, 3))
	}
	for _, m := range early {
		testenv.Eventually(t, "three have met, and wait", func() bool { return strings.Contains(m.said(), "not every address of --join has answered") })
	}
	for i := 3; i < 6; i++ {
		late = append(late, start(i, 3))
	}
	ended := func(m *node) bool { return strings.Contains(lastLine(m.said()), "masters were discovered (") }
	testenv.Eventually(t, "somebody has heard of too many", func() bool { return slices.ContainsFunc(slices.Concat(early, late), ended) })
	leads := func(m *node) bool { return strings.Contains(m.said(), "msg=leading") }
	require.Never(t, func() bool { return slices.ContainsFunc(early, leads) && slices.ContainsFunc(late, leads) }, 3*time.Second, 50*time.Millisecond)
	for _, m := range slices.Concat(early, late) {
		if ended(m) {
			require.Equal(t, 2, m.exit(), m.said())
		}
	}
}

// Two clusters of one name, whose gossips have never touched, meet when somebody joins both. Each leader says so in one line. Masters and slaves that start
// again while it lasts find their own, and tasks run on.
func TestTwoClustersThatMeetStayTwo(t *testing.T) {
	testenv.Integration(t) // waits for timeouts in real time
	t.Parallel()
	var both []*cluster
	var gossips, slaves []string
	var masters []*node
	for i := range 2 {
		dir, addresses := folder(t), reservePorts(t, 3)
		c := &cluster{t: t, dir: dir, seeds: addresses[0]}
		masters = append(masters, startNode(t, dir, fmt.Sprint("master-", i), "master", "--listen", addresses[0], "--gossip", addresses[1], "--expect", "1",
			"--work-dir", filepath.Join(dir, "m")))
		slaves = append(slaves, addresses[2])
		c.slaves = append(c.slaves, startNode(t, dir, fmt.Sprint("slave-", i), "slave", "--listen", addresses[2], "--gossip", "127.0.0.1:0", "--join", addresses[1],
			"--work-dir", filepath.Join(dir, "s"), "--resources", "cpus:1;mem:256;disk:128"))
		both, gossips = append(both, c), append(gossips, addresses[1])
	}
	var release []func()
	for _, c := range both {
		release = append(release, c.steady())
	}

	program, err := discovery.New(discovery.Config{Name: "both", Bind: "127.0.0.1:0", Join: gossips})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- program.Run(ctx) }()
	defer func() {
		cancel()
		require.NoError(t, <-ended)
	}()
	const line = "a second master claims to lead"
	for i, m := range masters {
		testenv.Eventually(t, "the leader says that there is another", func() bool { return strings.Contains(m.said(), line) })
		require.Contains(t, m.said(), "master="+both[1-i].seeds)
		_, errs, code := runMeros(t, "members", "--master", both[i].seeds, "--add", both[1-i].seeds)
		require.Equal(t, 1, code)
		require.Equal(t, 1, strings.Count(errs, "\n"), errs)
		require.Contains(t, errs, "the master at "+both[1-i].seeds+" refuses")
		require.Len(t, both[i].voters(), 1)
	}
	for i, c := range both {
		require.Equal(t, 1, strings.Count(masters[i].said(), line))
		c.slaves[0].kill()
		masters[i].kill()
	}
	for i, c := range both {
		masters[i].start()
		c.slaves[0].start()
	}
	for i, c := range both {
		testenv.Eventually(t, "the command is known again", func() bool { return c.running("steady") == 1 })
		rows := c.members() // the slaves of both have the same id
		require.Len(t, rows, 2)
		require.True(t, strings.HasSuffix(rows[1].Address, slaves[i]), "%+v", rows)
		release[i]()
	}
}
