//go:build integration

package command

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The app fills 20 MiB of page cache, and then wants more than its quota.
func TestTop_ThrottledApp(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	c := startCluster(t, 1, 1)
	_, apps := c.serve("marathon", "--role", "shop")
	apps.gets(t, 201, http.MethodPost, "/v2/apps", `{"id": "/shop/api", "cpus": 0.05, "mem": 64,
		"cmd": "dd if=/dev/zero of=data/file bs=64k count=320 conv=fsync; while :; do :; done",
		"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": 32}}]}}`)
	await := func(pattern string, read func() string) {
		var text string
		defer func() { t.Logf("%s", tail([]byte(text), 400)) }()
		testenv.Eventually(t, pattern, func() bool {
			text = read()
			return regexp.MustCompile(pattern).MatchString(text)
		})
	}

	const use = ` +0\.0[1-9]/0\.05 +([3-9]\d|100)% +\d(\.\d)?M/64M +20M/32M +`
	patterns := []string{`\nshop_api\.\S+` + use + `slave-1\n$`, `\nshop_api\.\S+` + use, `\n/shop/api` + use + `1 +shop\n$`,
		`\nshop` + use + `1\n$`, `(?s)"hostname": "slave-1".*"volume_size_bytes": 33554432.*"capacity"`}
	commands := commandsOf(t, "docs/usage.md#Measured use")
	require.Len(t, commands, len(patterns))
	for i, line := range commands {
		await(patterns[i], func() string {
			out, errs, _ := runMeros(t, c.args("top", strings.Fields(line)[2:]...)...)
			return errs + out
		})
	}
	_, errs, code := runMeros(t, c.args("top", "/shop/nothing")...)
	require.NotZero(t, code)
	require.Contains(t, errs, `no running task or app matches "/shop/nothing"`)

	get := func(address, path string) func() string {
		return func() string {
			_, body := web{url: "http://" + address}.call(http.MethodGet, path, "")
			return body
		}
	}
	for label, name := range map[string]string{"role": "shop", "service": "api.shop"} {
		await(fmt.Sprintf(`meros_slave_%[1]s_cpu_usage\{%[1]s=%q\} 0\.0`, label, name), get(c.slaves[0].args[2], "/metrics"))
	}
	for _, page := range []string{"", "slave?id=s-1", "service?id=/shop/api"} {
		await(`(?s)0\.0\d+ used of 0\.05 allocated.*20 MiB used of 32 MiB allocated`, get(c.seeds, "/ui/"+page))
	}
	apps.gets(t, 200, http.MethodDelete, "/v2/apps/shop/api?force=true", "")
	await(`^TASK.*\n$`, func() string {
		out, _, _ := runMeros(t, c.args("top")...)
		return out
	})
}

// Only the second node of the second job takes 24 MiB.
func TestSacct_MaxRSS(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	c := startCluster(t, 1, 2)
	c.awaitSlaves()
	bin := t.TempDir()
	shell(t, binary+" slurm install "+bin)
	env := []string{"PATH=" + bin + ":/usr/bin:/bin", "MEROS_MASTER=" + c.seeds}
	const allocate = "dd if=/dev/zero of=/dev/null bs=24M count=1"
	shell(t, binary+" submit --wait --mem 128 -- "+allocate, env...)
	shell(t, binary+` submit --wait --mem 128 --count 2 -- sh -c '[ $MEROS_RANK = 0 ] || `+allocate+"'", env...)
	require.Regexp(t, `^([2-6]\d{4}K\n){2}$`, shell(t, "sacct -nP -o MaxRSS", env...))
}
