//go:build integration

package shop

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/shopcluster"
	"github.com/meros-project/meros/internal/testutil/testenv"
)

// The policy of meros init lets Marathon launch an operator's app only with the default user and role.
func TestIngress_NeedsNoRuleOfItsOwn(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/nginx/ingress.yaml")
	require.NoError(t, err)
	require.NotRegexp(t, `(?m)^(user|role):`, string(text))
}

// TestIngress follows the last section of docs/services.md. Its host names appear only in the header Host.
func TestIngress(t *testing.T) {
	testenv.Root(t)
	testenv.Programs(t, "go", "ip", "nft", "curl", "nginx")
	ctx := t.Context()
	started, err := shopcluster.New(harness.New(t), 1, 2)
	require.NoError(t, err)
	c := cluster{started, t}
	c.Programs, err = shopcluster.Build(ctx, c.Dir)
	require.NoError(t, err)
	for _, name := range []string{"m1", "s1", "s2", "marathon"} {
		require.NoError(t, c.Run(name))
	}
	require.NoError(t, c.AwaitRegistered(t.Context()))

	_, text := readManual(t)
	page := strings.NewReplacer("localhost", shopcluster.IP("s2"), "/usr/local/bin/shop", c.Shop).Replace(text)
	hello := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(page)[1]
	require.NoError(t, os.WriteFile(filepath.Join(c.Dir, "hello.yaml"), []byte(hello), 0o644))
	require.NoError(t, os.CopyFS(filepath.Join(c.Dir, "deploy/nginx"), os.DirFS("../../../deploy/nginx")))
	var out string
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(page, -1) {
		for line := range strings.Lines(block[1]) {
			if out, err = c.Shell(ctx, line); err != nil {
				log, _ := c.Meros(ctx, "", "logs", "ingress", "--stderr")
				require.NoError(t, err, log)
			}
		}
	}
	require.Equal(t, "web hello\n", out)

	get := func(host string) string {
		out, err := c.Shell(ctx, fmt.Sprintf("curl -sS -w 'status %%{http_code}' -H 'Host: %s' http://%s:10088/health", host, shopcluster.IP("s1")))
		require.NoError(t, err)
		return out
	}
	require.Contains(t, get("later.shop.apps.example.org"), "status 502")
	more := []string{
		strings.ReplaceAll(hello, "hello", "later"),
		strings.NewReplacer("hello", "unlisted", "8880", "80").Replace(hello),
		strings.NewReplacer("hello", "private", "access: cluster", "access: tenant\nrole: shop").Replace(hello),
	}
	_, err = c.Meros(ctx, strings.Join(more, "---\n"), "apply", "-")
	require.NoError(t, err)
	c.await("the same nginx serves a new app", func() bool { return get("Later.shop.apps.example.org:10088") == "web later\nstatus 200" })
	for host, want := range map[string]string{
		"hello.shop.apps.example.org":    "web hello",
		"unlisted.shop.apps.example.org": "status 502",
		"private.shop.apps.example.org":  "status 502",
		"db.serf.apps.example.org":       "status 404",
		"hello.shop.meros":               "status 404",
	} {
		assert.Contains(t, get(host), want, host)
	}
}
