package command

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// In the fixture, an owner and its borrower were running when the power failed.
func TestStoredLoan(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	c := &storedCluster{cluster: &cluster{t: t}}
	if *writeFixtures != "" {
		c.dir = folder(t)
	} else {
		c.dir = unpackFixture(t, "v6/loan")
	}
	c.letTasksIn()
	free := reservePorts(t, 2)
	c.seeds = free[0]
	c.nodes = []*node{startNode(t, c.dir, "dev", "dev", "--listen", free[0], "--slave-listen", free[1], "--work-dir", c.dir, "--hostname", devFixtureHost,
		"--resources", "cpus:2;mem:1024;disk:512", "--isolation", "process,cgroup", "--lend", "--lend-history", "10s")}
	if *writeFixtures != "" {
		c.operate("submit", "--id", "owner", "--retries", "1", "--cpus", "2", "--mem", "1024", "--", "sleep", "1000")
		c.awaitRunning("owner")
		c.operate("submit", "--id", "borrower", "--retries", "1", "--borrow", "--cpus", "0.1", "--mem", "32", "--", "sleep", "1000")
		c.awaitRunning("borrower")
		c.cutPowerAndArchive(filepath.Join(*writeFixtures, "loan.tar.gz"))
		return
	}

	c.output("", "batch", "cancel", "owner")
	c.awaitRunning("borrower.2")
	c.output("", "batch", "cancel", "borrower")
	testenv.Eventually(t, "both have ended", func() bool { return len(c.tasks()) == 0 })
}

func (c *storedCluster) awaitRunning(id string) {
	testenv.Eventually(c.t, id+" runs", func() bool {
		return slices.ContainsFunc(c.tasks(), func(task taskRow) bool { return task.ID == id && task.State == "TASK_RUNNING" })
	})
}
