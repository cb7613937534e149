//go:build integration

package command

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/connection"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The page's commands run in order against a TLS cluster whose slave has the page's configuration file.
func TestDocsCLI(t *testing.T) {
	testenv.Integration(t) // it expects no problems, and a slow or nearly full disk is one
	t.Parallel()
	dir, addresses, a := folder(t), reservePorts(t, 2), newAuthority(t)
	nodeCert, nodeKey := a.leaf("node")
	cert, key := a.leaf("alice")
	local := strings.NewReplacer("10.0.0.1:5050", addresses[0], "10.0.0.4:5051", addresses[1], "/var/lib/meros", dir, "cpus:8;mem:16384", "cpus:2;mem:512",
		"ca.pem", a.ca(), "node.pem", nodeCert, "node.key", nodeKey, "alice.pem", cert, "alice.key", key)
	page := manualText(t, "docs/cli.md")
	files := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1)
	require.Len(t, files, 2)
	_, err := connection.ParseContexts([]byte(files[0][1]))
	require.NoError(t, err)
	config := filepath.Join(dir, "slave.yaml")
	require.NoError(t, os.WriteFile(config, []byte(local.Replace(files[1][1])), 0o600))

	c := &cluster{t: t, seeds: addresses[0], tls: []string{"--tls-ca", a.ca(), "--tls-cert", nodeCert, "--tls-key", nodeKey}}
	startNode(t, dir, "master", append([]string{"master", "--listen", c.seeds, "--work-dir", filepath.Join(dir, "master")}, c.tls...)...)
	startNode(t, dir, "slave", "slave", "--config", config)
	testenv.Eventually(t, "the slave has joined", func() bool { return len(c.members()) == 2 })
	web := background(t, c.args("run", "--name", "web", "--cpus", "0.5", "--mem", "64", "--", "sh", "-c", "echo serving; exec sleep 1000")...)
	testenv.Eventually(t, "web runs", func() bool { return c.running("web") == 1 && web.stdout.String() != "" })

	want := map[string]string{
		"meros context set":    `^saved context prod in `,
		"meros context use":    `^$`,
		"meros context":        `\n\* +prod +127`,
		"meros status --":      `Masters: +1 leader\n`,
		"meros status":         `(?s)Slaves: +1 connected\n.*Tasks: +1 running\n.*cpus: +0.5 of 2 used \(25%\)\n.*Problems: +none\n`,
		"meros slaves":         `\ns-1 +\S+ +connected +1 +0.5/2 +64M/512M `,
		"meros frameworks":     `\nf-1 +run web +connected +\* +1 `,
		"meros roles":          `\n\* +1 +1 +cpus:0.5;mem:64 `,
		"meros queue":          `^#`,
		"meros events":         `(?s)slave admitted +slave=s-1 .*TASK_RUNNING +task=\S+ name=web `,
		"meros run":            `99\n100\n`,
		"meros tasks --state":  `^TASK.*\n\S+ +hello +TASK_FINISHED .*\n$`,
		"meros status hello":   `(?s)Name: +hello\nState: +TASK_FINISHED\n.*Resources: +cpus:0.1;mem:32\n`,
		"meros logs hello --t": `^98\n99\n100\n$`,
		"meros logs hello --s": `^done\n$`,
		"meros exec":           `^inside\n$`,
		"meros kill":           `^killing task \S+ of framework f-1\n$`,
		"meros logs web":       `^serving\n$`,
		"meros tasks --all":    `"state": "TASK_KILLED"`,
	}
	for _, line := range commandsOf(t, "docs/cli.md") {
		known := ""
		for prefix := range want {
			if strings.HasPrefix(line, prefix) && len(prefix) > len(known) {
				known = prefix
			}
		}
		require.NotEmpty(t, known, "no output is expected of %s", line)
		pattern, out := regexp.MustCompile(want[known]), []byte(nil)
		testenv.Eventually(t, line+" prints "+want[known], func() bool { // the master's view may be a moment old
			cmd := exec.Command("sh", "-c", `exec "$0"`+strings.TrimPrefix(local.Replace(line), "meros"), binary)
			cmd.Env = append(os.Environ(), "MEROS_CONFIG="+filepath.Join(dir, "contexts.yaml"))
			out, err = cmd.CombinedOutput()
			t.Logf("$ %s\n%s", line, tail(out, 1500))
			return err == nil && pattern.Match(out)
		})
	}
	require.NotZero(t, web.wait())
	require.Contains(t, web.stderr.String(), "killed by ")
}
