package command

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// In the fixture, a database was deleted, and a job was running when the power failed. The slave's
// directory is short, so it holds the link that is the job's HOME. The entry of the trash is kept
// for a day of the slave's running time, so the fixture does not age.
func TestStoredTrashAndLinks(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := &storedCluster{cluster: &cluster{t: t}, kind: "raft"}
	if *writeFixtures != "" {
		folder(t) // for its turn among the clusters
		var err error
		c.dir, err = os.MkdirTemp("/tmp", "")
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, os.RemoveAll(c.dir)) })
		require.NoError(t, os.Chmod(c.dir, 0o755))
	} else {
		c.dir = unpackFixture(t, "v8/trash")
		c.letTasksIn()
	}
	links := func() []string {
		found, err := filepath.Glob(c.path("s/links/*"))
		require.NoError(t, err)
		return found
	}
	stale := links()

	c.seeds = "127.0.0.1:14857" // part of the fixture; no other test is given this port
	c.nodes = []*node{
		startNode(t, c.dir, "master", "master", "--listen", c.seeds, "--work-dir", c.path("master")),
		startNode(t, c.dir, "slave", "slave", "--listen", reservePorts(t, 1)[0], "--master", c.seeds, "--work-dir", c.path("s"),
			"--hostname", "host-1", "--resources", "cpus:2;mem:512;disk:512", "--isolation", "process", "--sandbox-age", "500000h",
			"--disk-headroom", "0"),
	}
	db := &trashCluster{&appsCluster{cluster: c.cluster}, "/db", c.path("s")}
	db.startMarathon(10)

	if *writeFixtures != "" {
		db.sh(0, "meros apply db.yaml")
		db.insert("première ligne")
		db.slip("meros apps delete /db")
		c.operate("submit", "--id", "linked", "--retries", "1", "--cpus", "0.1", "--mem", "32", "--",
			"sh", "-c", `echo kept >"$HOME/note"; exec sleep 1000`)
		testenv.Eventually(t, "the job has written its note", func() bool {
			notes, _ := filepath.Glob(c.path("s/links/*/note"))
			return len(notes) == 1
		})
		c.cutPowerAndArchive(filepath.Join(*writeFixtures, "trash.tar.gz"))
		return
	}

	require.Len(t, stale, 1)
	c.awaitRunning("linked.2")
	require.NotContains(t, links(), stale[0], "it leads nowhere, because the fixture was written in another directory")
	require.Contains(t, shell(t, "find '"+c.path("s")+"' -name note -exec cat {} +"), "kept")
	c.output("", "batch", "cancel", "linked")

	entries := db.entries()
	require.Len(t, entries, 1)
	db.sh(0, "meros apply db.yaml")
	db.volume()
	db.sh(0, "meros volumes recover /db "+entries[0])
	db.awaitServing("première ligne")
	db.sh(0, "meros apps delete /db")
	testenv.Eventually(t, "all tasks have ended", func() bool { return len(c.tasks()) == 0 })
}

// The fixture has the credentials of a slave that was marked gone, with the file pki/expelled.
func TestStoredExpulsion(t *testing.T) {
	t.Parallel()
	if *writeFixtures == "" {
		id, err := ca.Open(filepath.Join(unpackFixture(t, "v8/expelled"), "pki"), nil)
		require.NoError(t, err)
		require.NotNil(t, id.WantedReadmission())
		require.Equal(t, "s-1", id.WantedReadmission().Slave)
		return
	}

	listen := reservePorts(t, 1)[0]
	c := &secureCluster{t: t, dir: folder(t), admin: newUser(t), nodes: map[string]*node{}}
	printed := c.admin.must("init", "--work-dir", c.workDir(listen), "--listen", listen)
	c.printed = regexp.MustCompile(`(?m)^  meros .*`).FindAllString(printed, -1)
	startNode(t, c.dir, "master", splitWords(t, c.printed[0])[1:]...)
	c.login()
	slave := c.join("slave")
	testenv.Eventually(t, "the slave has joined", func() bool { return c.member(slave).ID != "" })

	c.admin.must("gone", "s-1", "--yes")
	require.NotZero(t, c.nodes[slave].exit())
	require.FileExists(t, filepath.Join(c.workDir(slave), "pki", "expelled"))
	shell(t, "tar -czf '"+filepath.Join(*writeFixtures, "expelled.tar.gz")+"' --numeric-owner -C '"+c.workDir(slave)+"' pki")
}
