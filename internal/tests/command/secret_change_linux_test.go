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

// startTenantWithMarathon starts a secure cluster, and returns its tenant team-a.
func startTenantWithMarathon(t *testing.T) cliUser {
	testenv.Root(t)
	ports := reservePorts(t, 2)
	c := &secureCluster{t: t, dir: folder(t), admin: newUser(t), nodes: map[string]*node{}}
	admin, tenant, commands := c.admin, newUser(t), regexp.MustCompile(`(?m)^  meros .*`)
	c.printed = commands.FindAllString(admin.must("init", "--work-dir", c.workDir(ports[0]), "--listen", ports[0], "--permit-hosts", "127.0.0.0/8"), -1)
	c.nodes[ports[0]] = startNode(t, c.dir, "first", splitWords(t, c.printed[0])[1:]...)
	c.login()
	c.join("slave")
	tenant.must(splitWords(t, commands.FindString(admin.must("tenant", "add", "team-a", "--user", "nobody")))[1:]...)
	token := strings.TrimSpace(admin.must("token", "create", "marathon", "--join", "--group", "framework"))
	startNode(t, c.dir, "marathon", "marathon", "--http", ports[1], "--tls-dir", filepath.Join(c.dir, "marathon"), "--join-token", token)
	testenv.Eventually(t, "the tenant reaches Marathon", func() bool {
		_, err := tenant.try("apps")
		return err == nil
	})
	return tenant
}

// A tenant changes the secret of its app, and looks into the app to see the new value.
func TestSecrets_AChangeRestartsTheApp(t *testing.T) {
	t.Parallel()
	tenant := startTenantWithMarathon(t)
	app := writeTempFile(t, `{"id": "/team-a/web", "cpus": 0.1, "mem": 32, "cmd": "exec sleep 600", "stopSignal": "SIGINT", "upgradeStrategy": {"minUptimeSeconds": 0},
		"secrets": {"a": {"source": "store:team-a/db", "onChange": "restart"}, "b": {"source": "store:team-a/key"}},
		"container": {"type": "MESOS", "volumes": [{"containerPath": "a", "secret": "a"}, {"containerPath": "b", "secret": "b"}]}}`)
	tenant.fails("secrets are missing", "apply", "--dry-run", app)
	set := func(name, value string) { tenant.must("secret", "set", name, "--file", writeTempFile(t, value)) }
	set("team-a/db", "old")
	set("team-a/key", "old")
	tenant.must("apply", app)
	set("team-a/key", "new")
	testenv.Eventually(t, "the instance is outdated", func() bool { return strings.Contains(tenant.must("apps"), "1 with outdated secrets") })
	set("team-a/db", "new")
	testenv.Eventually(t, "it has been replaced", func() bool { return strings.HasSuffix(strings.TrimSpace(tenant.must("apps")), " running") })
	require.Equal(t, "newnew", tenant.must("exec", "-n", "web.team-a", "--", "cat", "a", "b"))

	require.Regexp(t, `(?m)^team-a/key .* /team-a/web$`, tenant.must("secret", "list"))
	tenant.fails("is used by /team-a/web", "secret", "delete", "team-a/key")
	require.Contains(t, tenant.must("secret", "list"), "team-a/key")
	tenant.must("secret", "delete", "team-a/key", "--force")
	tenant.must("apps", "delete", "/team-a/web", "--yes")
	tenant.must("submit", "--id", "held", "--name", "load", "--hold", "--cpus", "0.1", "--secret", "team-a/db,env=P", "--", "true")
	tenant.fails("is used by team-a-load", "secret", "delete", "team-a/db")
	tenant.must("batch", "cancel", "held")
	notices := tenant.notices("secret", "delete", "team-a/db")
	require.Contains(t, notices, "to undo this, run meros secret set team-a/db")
}

// notices returns the standard error of a command that succeeds.
func (u cliUser) notices(args ...string) string {
	u.t.Helper()
	cmd := exec.CommandContext(u.t.Context(), binary, args...)
	var said strings.Builder
	cmd.Env, cmd.Stderr = append(os.Environ(), u.env...), &said
	require.NoError(u.t, cmd.Run(), &said)
	return said.String()
}

// Marathon asks the slave under its own name, which has no right to the tenant's data.
func TestVolumes_ATenantCannotShrinkOneBelowItsContent(t *testing.T) {
	t.Parallel()
	tenant := startTenantWithMarathon(t)
	app := func(size int) string {
		return writeTempFile(t, fmt.Sprintf(`{"id": "/team-a/db", "cpus": 0.1, "mem": 32, "cmd": "exec sleep 600",
			"upgradeStrategy": {"minimumHealthCapacity": 0, "maximumOverCapacity": 0, "minUptimeSeconds": 0},
			"container": {"type": "MESOS", "volumes": [{"containerPath": "data", "mode": "RW", "persistent": {"size": %d}}]}}`, size))
	}
	tenant.must("apply", app(10))
	tenant.must("exec", "-n", "/team-a/db", "--", "sh", "-c", "head -c 3M /dev/urandom >data/rows")
	tenant.fails("holds 3 MiB", "apply", app(2))
	tenant.must("apps", "delete", "/team-a/db", "--yes")
}
