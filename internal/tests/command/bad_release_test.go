//go:build integration

package command

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// TestBadRelease recovers from releases that fail, each with apps of its own on one cluster.
func TestBadRelease(t *testing.T) {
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

	changes := map[string][]json.RawMessage{}
	for name, file := range map[string]string{"cart": "failed-upgrade-a", "front": "rollback-scale-a", "api": "rollback-unproven-a"} {
		text, err := os.ReadFile("testdata/" + file + ".json")
		require.NoError(t, err)
		var input struct {
			App, Change json.RawMessage
			Changes     []json.RawMessage
		}
		require.NoError(t, json.Unmarshal(text, &input))
		c.write(name+".json", string(input.App))
		changes[name] = input.Changes
		if input.Change != nil {
			changes[name] = []json.RawMessage{input.Change}
		}
	}
	const (
		tiers = `[{"id": "/db", "cmd": %q, %[3]s}, {"id": "/web", "cmd": %[2]q, "dependencies": ["/db"], %[3]s}]`
		small = `"cpus": 0.1, "mem": 16, "portDefinitions": [], "upgradeStrategy": {"minUptimeSeconds": 1}`
		pod   = `{"id": "/pod", "containers": [{"name": "c", "resources": {"cpus": 0.1, "mem": 16}, "exec": {"command": {"shell": %q}}}]}`
	)
	c.write("tiers.json", fmt.Sprintf(tiers, "exec sleep 900", "exec sleep 900", small))
	c.write("pod.json", fmt.Sprintf(pod, "exec sleep 900"))
	c.sh(0, "meros apply cart.json front.json api.json tiers.json pod.json")
	change := func(name string) {
		for _, body := range changes[name] {
			c.marathon.gets(t, 200, "PUT", "/v2/apps/shop/"+name+"?force=true", string(body))
		}
	}
	change("cart")
	change("front")

	// A rollback returns to the first command, with the number of instances that was last asked for.
	change("api")
	require.Contains(t, c.sh(0, "meros apps rollback api"), "done, 2 of 2 running")
	shows("meros apps versions front", `\n0 +\S+ +yes`)
	require.NotContains(t, c.sh(0, "meros apps rollback -d front"), "warning")
	require.Contains(t, c.sh(0, "meros apps show front"), "sleep 900")
	require.Contains(t, c.sh(0, "meros apps show api"), "sleep 900")

	// So does that of a pod, whose healthy instance stays.
	healthy := regexp.MustCompile(`pod\.[0-9a-f-]{36}`).FindString(c.sh(0, "meros tasks --json"))
	require.NotEmpty(t, healthy)
	c.write("pod.json", fmt.Sprintf(pod, "exit 1"))
	c.sh(0, "meros apply -d pod.json && meros apps scale -d --force pod 2")
	require.Contains(t, c.sh(0, "meros apps rollback pod"), "done, 2 of 2 running")
	require.Contains(t, c.sh(0, "meros tasks --json"), healthy)

	// The old instances of a stuck upgrade are killed behind Marathon's back.
	shows("meros status", "deployment /shop/cart is stuck")
	serving := func() (ids []string) {
		var answer struct {
			Tasks []struct {
				ID                  string
				Available, Outdated bool
			}
		}
		require.NoError(t, json.Unmarshal([]byte(c.marathon.gets(t, 200, "GET", "/v2/apps/shop/cart/tasks", "")), &answer))
		for _, task := range answer.Tasks {
			if task.Available && task.Outdated {
				ids = append(ids, task.ID)
			}
		}
		return ids
	}
	old := serving()
	require.Len(t, old, 2)
	for _, id := range old {
		c.sh(0, "meros kill --yes "+id)
	}

	// Meanwhile, a forced fix also upgrades the app that waited behind the broken one.
	c.write("tiers.json", fmt.Sprintf(tiers, "exit 1", "exec sleep 901", small))
	c.sh(0, "meros apply -d tiers.json")
	c.write("tiers.json", fmt.Sprintf(tiers, "exec sleep 901", "exec sleep 901", small))
	require.Contains(t, c.sh(0, "meros apply --force tiers.json"), "/web: done, 1 of 1 running\n")

	testenv.Eventually(t, "successors serve", func() bool {
		now := serving() // the oldest first
		return len(now) == 2 && now[0] != old[0] && now[0] != old[1]
	})
	shows("meros apps", `/shop/front +app +8/8 +- +running`)

	c.marathon.gets(t, 200, "DELETE", "/v2/groups/?force=true", "")
	shows("meros apps --json", `^(\[\]|null)\s*$`)
}
