//go:build integration

package command

import (
	"context"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	embedded "github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

func TestTenant_OwnControllerBlocksOnlyItsRemoval(t *testing.T) {
	testenv.Integration(t)
	t.Parallel()
	c, master := initCluster(t)
	c.login()
	// serveNothing registers a controller without an API.
	serveNothing := func(kind, principal, group string) {
		c.admin.must("tenant", "allow", kind, "--principal", principal)
		var token pki.Token
		c.admin.decode(&token, "token", "create", principal, "--join", "--group", group)
		credentials, err := pki.Open(t.Context(), pki.Config{Dir: t.TempDir(), Token: token.Token})
		require.NoError(t, err)
		n, err := embedded.New(embedded.Config{Dir: t.TempDir(), NoMaster: true, NoSlave: true, Masters: []string{master},
			Listen: reservePorts(t, 1)[0], Credentials: credentials})
		require.NoError(t, err)
		require.NoError(t, n.Register(kind, func(ctx context.Context, env service.Env) error {
			cfg := env.Merge(framework.Config{Roles: []string{principal}, Labels: []resource.Label{{Key: offer.KindLabel}}})
			cfg.WebURL = ""
			return framework.Run(ctx, cfg, framework.Funcs{})
		}))
		var running sync.WaitGroup
		running.Go(func() { t.Logf("%s has ended: %v", kind, n.Run(t.Context())) })
		t.Cleanup(running.Wait)
		c.admin.awaitPrinted(t, kind, "frameworks")
	}
	c.admin.must("tenant", "add", "shop")
	c.admin.must("tenant", "add", "lab")
	serveNothing("build", "shop", "shop")

	require.Contains(t, c.admin.notices("get"), "tenant shop's own kind build are left out")
	c.admin.must("tenant", "remove", "lab")
	c.admin.fails("framework (meros teardown)", "tenant", "remove", "shop")

	serveNothing("cache", "cache", "framework")
	c.admin.fails("cannot ask the controller of cache", "get")
	c.admin.fails("cannot ask the controller of cache", "tenant", "remove", "shop")
}
