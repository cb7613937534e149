//go:build integration

package command

import (
	"context"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/testutil/testenv"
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
		n, err := meros.New(meros.Config{Dir: t.TempDir(), NoMaster: true, NoSlave: true, Masters: []string{master},
			Listen: reservePorts(t, 1)[0], Credentials: credentials})
		require.NoError(t, err)
		require.NoError(t, n.Register(kind, func(ctx context.Context, env service.Env) error {
			cfg := env.Merge(framework.Config{Roles: []string{principal}, Labels: []resource.Label{{Key: frameworknames.KindLabel}}})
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

// A tenant can list neither the controller's framework nor the trash.
func TestTenant_GetsADeletedObjectsDataBack(t *testing.T) {
	testenv.Root(t)
	t.Parallel()
	c, master := initCluster(t)
	c.login()
	c.join("slave")
	c.admin.must("tenant", "allow", "store")
	var added struct{ Token pki.Token }
	c.admin.decode(&added, "tenant", "add", "shop", "--user", "nobody")
	tenant := newUser(t)
	tenant.must("login", added.Token.Token)

	var token pki.Token
	c.admin.decode(&token, "token", "create", "store", "--join", "--group", "framework")
	address := reservePorts(t, 1)[0]
	credentials, err := pki.Open(t.Context(), pki.Config{Dir: t.TempDir(), Token: token.Token, Hosts: []string{"127.0.0.1"}})
	require.NoError(t, err)
	serveStores(t, meros.Config{Masters: []string{master}, Listen: address, Credentials: credentials})
	await := func(u cliUser, want string, args ...string) {
		testenv.Eventually(t, want, func() bool {
			out, _ := u.try(args...)
			return strings.Contains(out, want)
		})
	}
	await(tenant, "NAME", "get", "store")

	const db = "store/shop-db"
	file := writeTempFile(t, "kind: store\nname: shop-db\nspec: {}")
	wipe := func() { tenant.must("delete", "store", "shop-db", "--wipe") }
	tenant.must("apply", file)
	await(tenant, "serving []", "logs", db)
	c.admin.must("exec", "-n", db, "--", "sh", "-c", "echo kept >data/rows")
	wipe()
	await(c.admin, "deleted", "volumes", "--trash")

	advice := tenant.notices("apply", "--await-data", "--timeout", "30s", file)
	await(tenant, "an operator can use a backup", "status")
	c.admin.must(strings.Fields(regexp.MustCompile(`volumes recover \S+`).FindString(advice))...)
	await(tenant, "serving [kept]", "logs", db)

	wipe()
	tenant.must("apply", "--await-data", file)
	tenant.fails("only abbreviates", "volumes", "delete", "store~shop-db")
	tenant.must("volumes", "delete", db)
	await(tenant, "serving []", "logs", db)

	wipe()
	require.Regexp(t, db+" starts on empty volumes.*operator.*meros volumes --trash", tenant.notices("apply", file))
	wipe()
}
