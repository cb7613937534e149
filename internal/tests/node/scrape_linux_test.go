//go:build integration

package node_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

var viewerToken = pki.TokenSpec{Principal: "prometheus", Groups: []string{access.GroupViewer}}

func TestScrape_AdmitsAViewerOnlyToOurMetrics(t *testing.T) {
	t.Parallel()
	r := soleReplica(t)
	r.cfg.NoSlave = true
	r.cfg.Master.Services = http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	require.NoError(t, r.start().outcome())
	require.NoError(t, r.node.Register("apps", marathon.Service(marathon.Config{})))
	require.NoError(t, r.node.Register("marathon", func(ctx context.Context, env service.Env) error {
		handle := env.Handle
		env.Handle = func(h http.Handler) { handle(struct{ http.Handler }{h}) } // the program's own wrapper
		return marathon.Service(marathon.Config{})(ctx, env)
	}))
	viewer := r.token(viewerToken)
	policy, err := r.node.Master().Policy()
	require.NoError(t, err)
	require.NotNil(t, policy, "a new cluster's first token must not precede its policy")

	r.awaitText("/service/marathon/metrics", r.token(adminToken), "elected")
	r.awaitText("/service/apps/metrics", viewer, "elected")
	for _, path := range []string{"marathon/metrics", "fallback/metrics", "apps/v2/apps", "apps/metrics/", "apps/metrics%2Fprometheus"} {
		status, body := r.get("/service/"+path, viewer)
		assert.Equal(t, http.StatusForbidden, status, path)
		assert.Contains(t, body, "service.use", path)
	}
	status, _ := r.get("/service/apps/metrics", r.token(pki.TokenSpec{Principal: "guest"}))
	assert.Equal(t, http.StatusForbidden, status)

	// With the rule from docs/access.md, Prometheus can discover apps.
	policy.Rules = append(policy.Rules, access.Rule{Principals: []string{"prometheus"},
		Actions: []access.Action{access.UseService}, Frameworks: []string{"name:marathon"}})
	require.NoError(t, r.node.Master().SetPolicy(bounded(t), policy))
	r.awaitText("/service/marathon/v2/apps/?embed=apps.tasks", viewer, `"apps"`)
}

func TestScrape_TheShippedConfigurationReachesEveryTarget(t *testing.T) {
	testenv.Programs(t, "prometheus")
	t.Parallel()
	all := newReplicas(t)
	edits := []string{"15s", "2s"}
	for i, r := range all {
		r.cfg.NoSlave = false
		r.cfg.Slave.Isolators = []string{"process"}
		r.cfg.Slave.Listen = freeAddress(t)
		host := fmt.Sprintf("product-%d.product", i)
		edits = append(edits, host+":5050", r.cfg.Advertise, host+":5051", r.cfg.Slave.Listen)
	}
	for _, r := range all.start() {
		require.NoError(t, r.node.Register("marathon", marathon.Service(marathon.Config{})))
		require.NoError(t, r.node.Register("chronos", chronos.Service(chronos.Config{})))
	}

	c := harness.New(t)
	require.NoError(t, os.CopyFS(c.Dir, os.DirFS(repository+"deploy/prometheus")))
	shipped, err := os.ReadFile(c.Path("replicas.yaml"))
	require.NoError(t, err)
	config := strings.NewReplacer(edits...).Replace(string(shipped))
	require.NotContains(t, config, "product-", "every target must be on loopback")
	require.NoError(t, os.WriteFile(c.Path("replicas.yaml"), []byte(config), 0o600))
	require.NoError(t, os.WriteFile(c.Path("prometheus.token"), []byte(all[0].token(viewerToken)), 0o600))
	creds, err := pki.Open(bounded(t), pki.Config{Dir: filepath.Join(t.TempDir(), "pki"),
		Token: all[0].token(pki.TokenSpec{Join: true, Principal: "ann", Groups: []string{access.GroupViewer}})})
	require.NoError(t, err)
	require.NoError(t, os.Symlink(creds.Files().CA, c.Path("ca.pem")))

	address := freeAddress(t)
	c.MustStart(t, "prometheus", harness.Local, exec.Command("prometheus", "--config.file="+c.Path("replicas.yaml"),
		"--storage.tsdb.path="+c.Path("data"), "--web.listen-address="+address))
	var targets []byte
	defer func() {
		if t.Failed() {
			t.Logf("%s", targets)
		}
	}()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	testenv.Eventually(t, "12 targets are up", func() bool {
		answer, err := client.Get("http://" + address + "/api/v1/targets")
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		targets, _ = io.ReadAll(answer.Body)
		return strings.Count(string(targets), `"health":"up"`) == 12
	})
}
