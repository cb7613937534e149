package command

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// An appsCluster has one slave of 2 cpus, with Marathon and Chronos.
type appsCluster struct {
	*cluster
	marathon, chronos web
}

func startAppsCluster(t *testing.T) *appsCluster {
	c := &appsCluster{cluster: startCluster(t, 1, 1)}
	_, c.marathon = c.serve("marathon")
	_, c.chronos = c.serve("chronos")
	c.marathon.gets(t, 200, "GET", "/v2/apps", "")
	c.chronos.gets(t, 200, "GET", "/v1/scheduler/jobs", "")
	testenv.Eventually(t, "the slave and both frameworks are listed", func() bool {
		_, state := web{url: "http://" + c.seeds}.call("GET", "/state-summary", "")
		return strings.Count(state, `"connected":true`) == 2 && strings.Contains(state, `"state":"connected"`)
	})
	return c
}

// sh runs a command line in the cluster's directory and returns all that it prints.
func (c *appsCluster) sh(code int, line string) string {
	c.t.Helper()
	cmd := exec.Command("sh", "-c", strings.NewReplacer("http://old-marathon:8080", c.marathon.url, "http://old-chronos:4400", c.chronos.url, "127.0.0.1:5050", c.seeds).Replace(line))
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "MEROS_MASTER="+c.seeds, "MEROS_BINARY="+binary)
	cmd.Args[2] = `meros() { "$MEROS_BINARY" "$@"; }; ` + cmd.Args[2]
	out, _ := cmd.CombinedOutput()
	require.Equal(c.t, code, cmd.ProcessState.ExitCode(), "%s: %s", line, out)
	return string(out)
}

func (c *appsCluster) write(name, text string) {
	require.NoError(c.t, os.WriteFile(filepath.Join(c.dir, name), []byte(text), 0o600))
}

// TestApplyManual runs the commands of applySection.
func TestApplyManual(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startAppsCluster(t)
	page := []byte(manualText(t, applySection))
	c.write("shop.yaml", string(regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)[1]))
	want := []string{
		"app /shop/web: would be created\n  fits: 2 x cpus:0.1;mem:32 \\(constraints and quotas not checked\\)\njob backup: would be created",
		"(?s)app /shop/web: created\njob backup: created\n.*/shop/web: done, 2 of 2 running\n$",
		`/shop/web +app +2/2 +- +running`, "done, 3 of 3 running\n$", "done, 3 of 3 running\n$", `"instances": 3`,
		`\n0 +\S+ +yes +-\n1 +\S+ +yes +instances\n2 +\S+ +yes +-\n$`, "^instances: 2 -> 3\n$", "done, 2 of 2 running\n$",
		`backup +0 3 \* \* \* +\S+T03:00\S+ +- +idle`, "job backup: paused", "job backup: resumed",
		"job backup: a run is queued", "job backup: deleted", "/shop/web: deleted\n$",
	}
	lines := commandsOf(t, applySection)
	require.Len(t, lines, len(want))
	for i, line := range lines {
		require.Regexp(t, want[i], c.sh(0, line))
		if line == "meros jobs run backup" {
			testenv.Eventually(t, "the run has succeeded", func() bool { return strings.Contains(c.sh(0, "meros jobs --json"), `"status": "success"`) })
			require.Contains(t, c.sh(0, "meros logs backup"), "saved")
		}
	}
	require.Equal(t, "[]\n[]\n", c.sh(0, "meros apps --json && meros jobs --json"))
}

func TestApplyChecksEverythingFirst(t *testing.T) {
	testenv.Integration(t)
	testenv.Programs(t, "curl")
	t.Parallel()
	c := startAppsCluster(t)
	const app = "{id: web, cmd: exec sleep 3600, cpus: 0.1, mem: 32}\n"
	c.write("bad.yaml", "- "+app+"- id: db\n  cmd: x\n  colour: red\n  mem: much\n- name: j\n  command: x\n  epsilon: soon\n")
	require.Regexp(t, "^bad.yaml:5: app /db: mem: .*much.*\nbad.yaml:8: job j: epsilon: .*soon.*\nmeros: nothing was applied\n$", c.sh(1, "meros apply bad.yaml"))
	c.write("bad.yaml", "- "+app+"- {name: a, command: x, parents: [b]}\n- {name: b, command: x, parents: [a]}\n- {name: c, command: x, parents: [none]}")
	require.Regexp(t, `bad.yaml:3: job b: parents: "a" would depend on itself\nbad.yaml:4: job c: parents: "none" is not a job`, c.sh(1, "meros apply bad.yaml"))
	c.write("bad.yaml", "- {id: a, cmd: x, dependencies: [b]}\n- {id: b, cmd: x, dependencies: [a]}")
	require.Contains(t, c.sh(1, "meros apply bad.yaml"), "do not work together")
	c.write("bad.yaml", "- "+app+"- {id: db, cmd: x, colour: red}\n- name: j\n  command: x\n  shedule: R//PT1H\n")
	require.Regexp(t, "^bad.yaml:2: app /db: colour: is not a known field.*\nbad.yaml:5: job j: shedule: .*did you mean schedule", c.sh(1, "meros apply bad.yaml"))
	for _, list := range []struct {
		apps, commandBytes int
		want               string
	}{
		{4097, 1, "creates 4097 apps at once, must be at most 4096"},
		{10_001, 1, "has 10001 apps, must have at most 10000"},
		{20_001, 1, "has too many entries .allowed: at most 20000"},
		{2100, 1000, "has more than 2097152 bytes"},
	} {
		var file strings.Builder
		for i := range list.apps {
			fmt.Fprintf(&file, `{"id": "a%d", "cmd": %q}`, i, strings.Repeat("x", list.commandBytes))
		}
		c.write("many.json", file.String())
		require.Regexp(t, "do not fit in one request.*"+list.want, c.sh(1, "meros apply many.json"))
	}
	require.Equal(t, "[]\n[]\n", c.sh(0, "meros apps --json && meros jobs --json"))

	c.write("all.yaml", `
- {name: child, command: "true", parents: [parent]}
- {name: parent, command: "true", schedule: R//PT24H, x-colour: red}
- {id: shop, apps: [`+strings.TrimSpace(app)+`, {id: idle, cmd: x, instances: 0}]}
- {id: pod, containers: [{name: c, resources: {cpus: 0.1, mem: 32}, exec: {command: {shell: exec sleep 3600}}}]}
`)
	out := c.sh(0, "meros apply all.yaml")
	for _, want := range []string{"all.yaml:3: job parent: x-colour: warning", "job parent: created\njob child: created", "/pod: done, 1 of 1", "/shop/web: done, 1 of 1"} {
		require.Contains(t, out, want)
	}
	require.Equal(t, 4, strings.Count(c.sh(0, "meros apply all.yaml"), ": unchanged"))
	for _, line := range commandsOf(t, "docs/migration.md") {
		out = c.sh(0, line)
	}
	require.Equal(t, 5, strings.Count(out, ": unchanged"), "exported definitions can be applied")
	require.Contains(t, c.sh(0, "meros apps scale pod 2"), "done, 2 of 2")
	require.Contains(t, c.sh(0, "meros apps delete pod"), "/pod: deleted")

	c.write("less.yaml", "{id: shop, apps: [{id: web, cmd: exec sleep 3600, cpus: 0.5, mem: 32, instances: 9}]}")
	require.Contains(t, c.sh(1, "meros apply less.yaml"), "would remove /shop/idle")
	require.Regexp(t, "app /shop/idle: would be removed\napp /shop/web: would be updated\n  cpus: 0.1 -> 0.5\n  instances: 1 -> 9\n  would wait: there is room for [34] of 9 x",
		c.sh(0, "meros apply --dry-run less.yaml"))

	c.write("big.json", `{"id": "big", "cmd": "x", "cpus": 64}`)
	require.Contains(t, c.sh(0, "meros apply --dry-run big.json"), "does not fit: no active slave has cpus:64")
	require.Contains(t, c.sh(1, "meros apply --timeout 1s big.json"), "not finished after 1s")
	require.Regexp(t, "(?s)unchanged.*not finished", c.sh(1, "meros apply --timeout 1s big.json"), "the same file waits again")
	testenv.Eventually(t, "the reason for the wait is shown", func() bool { return regexp.MustCompile("waiting: .*cpus").MatchString(c.sh(0, "meros apps")) })
	c.write("big.json", `{"id": "big", "cmd": "exit 3", "cpus": 0.1, "healthChecks": [{"protocol": "COMMAND", "command": {"value": "false"}}]}`)
	require.Contains(t, c.sh(1, "meros apply big.json"), "cancel it with --force")
	failing := background(t, "apply", "--master", c.seeds, "--force", filepath.Join(c.dir, "big.json"))
	testenv.Eventually(t, "the failure is shown", func() bool { return regexp.MustCompile("failed: .*3").MatchString(failing.stderr.String()) })
	c.sh(0, "meros apps scale big 0 --force")
	require.Equal(t, 1, failing.wait())
	c.sh(0, "meros apps delete /shop/web")
}

// TestMaintenanceManual runs the commands of maintenanceSection against a slave with a task.
func TestMaintenanceManual(t *testing.T) {
	testenv.Programs(t, "curl")
	t.Parallel()
	c := startAppsCluster(t)
	c.sh(0, `echo '{"id": "web", "cmd": "exec sleep 3600", "cpus": 0.1, "mem": 32}' | meros apply -`)
	running := func(n int) func() bool {
		return func() bool { return strings.Contains(c.sh(0, "meros apps --json"), fmt.Sprintf(`"running": %d`, n)) }
	}
	lines := commandsOf(t, maintenanceSection)
	require.Len(t, lines, 4)
	c.sh(0, lines[0])
	testenv.Eventually(t, "Marathon is listed for the machine", func() bool { return strings.Contains(c.sh(0, lines[1]), `"UNKNOWN"`) })
	require.True(t, running(1)())
	c.sh(0, lines[2])
	testenv.Eventually(t, "the task is killed", running(0))

	master := c.masters[c.seeds]
	master.kill()
	master.start()
	web{url: "http://" + c.seeds}.gets(t, 200, "GET", "/maintenance/status", "")
	require.Contains(t, c.sh(0, lines[1]), `"down_machines":[{"hostname":"slave-1"}]`)
	c.sh(0, lines[3])
	testenv.Eventually(t, "the task runs again", running(1))
	c.sh(0, "meros apps delete web")
}

func TestDelete_RepeatedSparesALongerName(t *testing.T) {
	testenv.Integration(t) // slow
	t.Parallel()
	c := startAppsCluster(t)
	c.write("all.yaml", `[{id: /shop/orders, cmd: x, instances: 0}, {id: /shop/orders-db, cmd: x, instances: 0},
  {name: dump, command: x, schedule: "R/2999-01-01T00:00:00Z/P1D"}, {name: dump-db, command: x, schedule: "R/2999-01-01T00:00:00Z/P1D"}]`)
	c.sh(0, "meros apply all.yaml && meros apps delete /shop/orders && meros jobs delete dump")
	require.Contains(t, c.sh(1, "meros apps delete /shop/orders"), "no such app")
	require.Contains(t, c.sh(2, "meros apps delete --yes shop/orders"), "only abbreviates /shop/orders-db")
	require.Contains(t, c.sh(2, "meros jobs delete dump"), "only abbreviates dump-db")
	require.Regexp(t, `(?s)/shop/orders-db.*dump-db`, c.sh(0, "meros apps && meros jobs"))
}
