//go:build integration

package command

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// A leader that hangs keeps its connections and says nothing on them. Another takes its place, and the slaves and frameworks find that one long before
// they give up the first for its silence, which takes them 75 s.
func TestALeaderThatHangsIsLeft(t *testing.T) {
	testenv.Integration(t) // waits for timeouts in real time
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *cluster{"by address": startByAddress, "by gossip": startByGossip, "on ZooKeeper": startOnZooKeeper} {
		t.Run(name, func(t *testing.T) { testHang(t, start(t)) })
	}
}

func startOnZooKeeper(t *testing.T) *cluster {
	zk := startZooKeeper(t, zkserver.Options{})
	c := &cluster{t: t, dir: folder(t), masters: map[string]*node{}, seeds: "zk://" + zk.Address + "/test"}
	for i, a := range reservePorts(t, 4) {
		name := fmt.Sprint("node-", i)
		if i < 2 {
			c.masters[a] = startNode(t, c.dir, name, "master", "--listen", a, "--zk", c.seeds, "--zk-session-timeout", "4s", "--work-dir", filepath.Join(c.dir, name))
			continue
		}
		c.slaves = append(c.slaves, startNode(t, c.dir, name, "slave", "--listen", a, "--master", c.seeds, "--work-dir", filepath.Join(c.dir, name),
			"--resources", "cpus:2;mem:512;disk:512"))
	}
	return c
}

func testHang(t *testing.T, c *cluster) {
	const commands = 4
	release := filepath.Join(openFolder(t), "release")
	var jobs []*backgroundRun
	for i := range commands {
		jobs = append(jobs, background(t, c.args("run", "--name", "steady", "--cpus", "0.1", "--mem", "32", "--", "sh", "-c",
			fmt.Sprintf("while [ ! -e %s ]; do sleep 0.05; done; exit %d", release, 10+i))...))
	}
	testenv.Eventually(t, "all commands run", func() bool { return c.running("steady") == commands })

	// last is the latest reign that a line of the log names.
	last := func(n *node, line string) (reign int) {
		for _, found := range regexp.MustCompile(line+`.* reign=(\d+)`).FindAllStringSubmatch(n.said(), -1) {
			number, err := strconv.Atoi(found[1])
			require.NoError(t, err)
			reign = max(reign, number)
		}
		return reign
	}
	leader, reign := "", 0
	for a, m := range c.masters {
		if r := last(m, "msg=leading"); r > reign {
			leader, reign = a, r
		}
	}
	require.NotEmpty(t, leader)
	hung := time.Now()
	c.masters[leader].signal(syscall.SIGSTOP)
	next := 0
	testenv.Eventually(t, "another master leads", func() bool {
		for a, m := range c.masters {
			if r := last(m, "msg=leading"); a != leader && r > reign {
				next = r
			}
		}
		return next > 0
	})
	t.Logf("another master led %.1f s after the leader had hung", time.Since(hung).Seconds())
	for _, s := range c.slaves {
		testenv.Eventually(t, "the slave is welcomed by the new leader", func() bool { return last(s, "msg=registered") >= next })
		t.Logf("%s was there after %.1f s", s.name, time.Since(hung).Seconds())
	}
	require.NoError(t, os.WriteFile(release, nil, 0o600))
	for i, j := range jobs {
		require.Equal(t, 10+i, j.wait(), j.stderr.String())
		t.Logf("command %d was told of its end after %.1f s", i, time.Since(hung).Seconds())
	}
}
