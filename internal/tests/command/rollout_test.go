//go:build integration

package command

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestRollout_Commands takes one app through a crashing upgrade, a rollback and a drain.
func TestRollout_Commands(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c := &appsCluster{cluster: startCluster(t, 1, 2)}
	_, c.marathon = c.serve("marathon")
	c.marathon.gets(t, 200, "GET", "/v2/apps", "")
	shows := func(line, pattern string) {
		t.Helper()
		testenv.Eventually(t, line+" shows "+pattern, func() bool { return regexp.MustCompile(pattern).MatchString(c.sh(0, line)) })
	}
	shows("meros status", "(?s)Slaves: +2 .*Frameworks: +1 ")

	// A busy machine delays the report of a crash, so each crash comes long before minUptimeSeconds.
	text, err := os.ReadFile("testdata/crash-rollout-a.json")
	require.NoError(t, err)
	var defs []json.RawMessage
	require.NoError(t, json.Unmarshal(text, &defs))
	c.write("good.json", string(defs[0]))
	c.write("crash.json", string(defs[1]))
	c.sh(0, "meros apply good.json")
	tasks := c.sh(0, "meros tasks --json | grep '\"id\"' | sort")
	require.Regexp(t, "(?s)failed: exited with status 1.*rolled back", c.sh(1, "meros apply crash.json"))
	shows("meros apps", `3/3 +- +running`)
	require.Equal(t, tasks, c.sh(0, "meros tasks --json | grep '\"id\"' | sort"), "no good instance was killed")
	require.Regexp(t, `\n0 +\S+ +yes +cmd\n1 +\S+ +no +cmd\n2 +\S+ +yes +-\n$`, c.sh(0, "meros apps versions crash-a"))
	require.Equal(t, "cmd: \"exec sleep 900\" -> \"sleep 1; exit 1\"\n", c.sh(0, "meros apps versions crash-a 2 1"))
	require.Contains(t, c.sh(2, "meros apps rollback crash-a 7"), `no version "7"`)
	require.Contains(t, c.sh(1, "meros apps rollback crash-a"), "no earlier version")
	c.sh(0, "meros apps delete -d crash-a")

	const app = `echo '{"id": "/shop/web", "cmd": "%s", "cpus": 0.1, "mem": 16, "upgradeStrategy": {"minUptimeSeconds": %d}}' | meros apply %s -`
	c.sh(0, fmt.Sprintf(app, "echo one; exec sleep 900", 1, ""))
	require.Regexp(t, `^shop_web\.[0-9a-f]{8} \| one\n$`, c.sh(0, "meros logs web"))
	logs := background(t, "logs", "--master", c.seeds, "-f", "web")
	c.sh(0, fmt.Sprintf(app, "echo two; exit 3", 600, "-d"))
	shows("meros status", "marathon: deployment /shop/web is stuck with 0 of 1 new instances available; last error: exited with status 3")
	testenv.Eventually(t, "a new instance is followed", func() bool { return strings.Contains(logs.stdout.String(), "| two\n") })
	require.Contains(t, c.sh(0, "meros apps rollback web"), "done, 1 of 1 running\n")

	slave := regexp.MustCompile(`s-\d+`).FindString(c.sh(0, "meros tasks --json | grep slave_id"))
	require.Regexp(t, `(?s)for replacements of /shop/web \(1 available, minimum 1\).*: drained\n$`, c.sh(0, "meros drain --wait "+slave))
	require.Regexp(t, `1/1 +- +running`, c.sh(0, "meros apps"))
	shows("meros status", "Problems: +none")
	c.sh(0, "meros apps delete /shop/web")
}

// The file to fetch takes longer than the limit, and the command still starts and is then limited.
func TestRun_MaxTimeExcludesTheFetch(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-time.After(1500 * time.Millisecond)
		fmt.Fprintln(w, "fetched")
	}))
	defer slow.Close()
	c := fetchingSlave(t, "--fetch-allow", "127.0.0.0/8")
	out, errs, code := runMeros(t, c.args("run", "--cpus", "0.1", "--mem", "32", "--max-time", "1s", "--uri", slow.URL+"/file", "--", "sh", "-c", "cat file; exec sleep 900")...)
	require.Equal(t, "fetched\n", out)
	require.Contains(t, errs, "killed after --max-time 1s")
	require.Equal(t, 143, code)
}
