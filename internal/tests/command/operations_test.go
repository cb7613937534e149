//go:build integration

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
)

// TestTheOperationsPageRuns carries the page out, line by line, on a cluster with a command that runs all the while.
func TestTheOperationsPageRuns(t *testing.T) {
	t.Parallel()
	testenv.Programs(t, "curl")
	c := startCluster(t, 3, 0)
	own := append(strings.Split(c.seeds, ","), reservePorts(t, 3)...)
	c.seeds += "," + own[3] // the slave is told of it, too
	startNode(t, c.dir, "slave", "slave", "--listen", own[4], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave"))
	release := c.steady()
	startNode(t, c.dir, "slave-2", "slave", "--listen", own[5], "--master", c.seeds, "--work-dir", filepath.Join(c.dir, "slave-2"))
	testenv.Eventually(t, "there are two slaves", func() bool { return len(c.slaveIDs()) == 2 })
	survivor := own[3]
	here := strings.NewReplacer("10.0.0.1:5050", own[0], "10.0.0.2:5050", own[1], "10.0.0.3:5050", own[2], "10.0.0.4:5050", own[3],
		"/var/lib/meros/master", filepath.Join(c.dir, "master-4"), "/var/lib/meros/survivor", filepath.Join(c.dir, "master-4"))
	token := ""
	leads := func(address string) {
		testenv.Eventually(t, "it leads, and the command is known", func() bool { return c.leader() == address && c.running("steady") == 1 })
	}
	// carry runs a command, again while the masters elect their leader.
	carry := func(args []string) (out string) {
		testenv.Eventually(t, strings.Join(args, " "), func() bool {
			var errs string
			var code int
			if out, errs, code = runMeros(t, args...); code != 0 {
				t.Log(errs)
			}
			return code == 0
		})
		return out
	}
	var ran []string
	for _, line := range commandsOf(t, "docs/operations.md") {
		t.Log(line)
		if strings.HasPrefix(line, "curl ") {
			ran = append(ran, "curl")
			require.Contains(t, shell(t, here.Replace(line)), "\nmeros_master_leading ")
			figuresOfThePage(t, survivor)
			continue
		}
		args := strings.Fields(strings.ReplaceAll(here.Replace(line), "TOKEN", token))[1:]
		what := args[0]
		if i := slices.IndexFunc(args, func(a string) bool {
			return slices.Contains([]string{"--token", "--transfer", "--remove", "--refill-from"}, a)
		}); i > 0 {
			what += " " + args[i]
		}
		ran = append(ran, what)
		switch what {
		case "members":
			require.Equal(t, 6, strings.Count(carry(args), "\n"))
		case "members --token":
			token = strings.TrimSpace(carry(args))
		case "master --token":
			c.masters[survivor] = startNode(t, c.dir, "joined", args...)
			c.hasVote(survivor)
		case "members --transfer":
			carry(args)
			leads(survivor)
		case "members --remove":
			carry(args)
			require.Len(t, c.voters(), 3)
			c.masters[own[2]].kill()
		case "drain", "reactivate", "gone", "quota", "weight":
			require.Empty(t, carry(args))
		case "verify":
			c.masters[survivor].kill()
			require.Contains(t, carry(args), "ok: ")
			require.NoError(t, os.Truncate(filepath.Join(c.dir, "master-4", "raft.db"), 10_000))
			_, errs, code := runMeros(t, args...)
			require.Equal(t, 1, code)
			require.Contains(t, errs, "raft.db is damaged")
		case "master --refill-from":
			c.change("--transfer", own[0]) // waits for a leader
			c.masters[survivor] = startNode(t, c.dir, "refilled", args...)
			testenv.Eventually(t, "it has its vote back", func() bool { return strings.Contains(c.voters()[survivor].ID, ".refill-") })
		case "recover-quorum":
			for _, m := range c.masters {
				m.kill()
			}
			require.Contains(t, carry(args), survivor+" is a cluster of its own")
			c.masters[survivor].start()
			leads(survivor)
		default:
			t.Errorf("nothing is known about this command: %s", line)
		}
	}
	require.Equal(t, []string{"members", "members --token", "master --token", "members --transfer", "members --remove", "drain", "reactivate", "gone", "quota", "weight", "gone", "curl",
		"verify", "master --refill-from", "recover-quorum"}, ran)
	release()
}

// figuresOfThePage requires that the leader has every figure that the page's alerts ask for.
func figuresOfThePage(t *testing.T, leader string) {
	page, err := os.ReadFile(filepath.Join(root, "docs/operations.md"))
	require.NoError(t, err)
	names := regexp.MustCompile(`meros_master_[a-z_]+`).FindAllString(string(page), -1)
	require.NotEmpty(t, names)
	status, answer := web{url: "http://" + leader}.call("GET", "/metrics", "")
	require.Equal(t, 200, status)
	for _, name := range names {
		require.Regexp(t, `(?m)^`+name+`[ {]`, answer)
	}
}
