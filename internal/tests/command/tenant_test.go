//go:build integration

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestACL_ExamplePolicyOnDev(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	dir, ports, u := folder(t), reservePorts(t, 2), newUser(t)
	startNode(t, dir, "dev", "dev", "--listen", ports[0], "--slave-listen", ports[1], "--work-dir", filepath.Join(dir, "dev"))
	u.env = append(u.env, "MEROS_MASTER="+ports[0])
	u.leader()
	file := filepath.Join(dir, "policy.yaml")
	require.NoError(t, os.WriteFile(file, policyOfThePage(t), 0o600))
	u.must("acl", "set", file)
	assert.Contains(t, u.must("tenant", "add", "team-b", "--limit", "cpus:1"), "export MEROS_TOKEN=")
	assert.Contains(t, u.must("roles"), "team-b")
	testenv.Eventually(t, "there is a slave to guarantee a part of", func() bool { return strings.Contains(u.must("slaves"), "s-1") })
	u.must("tenant", "add", "team-b", "--guarantee", "cpus:0.5")
	assert.Regexp(t, `cpus:0.5 +cpus:1 .*guarantee`, u.must("quota", "team-b"), "it keeps its limit, and preempts")
	u.must("tenant", "allow", "cache")
	assert.Contains(t, u.must("acl", "show"), "cache/team-b-*")
	u.fails("--share-user", "tenant", "add", "team-c", "--user", "team-b")
	assert.NotContains(t, u.must("roles")+u.must("tenant", "list"), "team-c")
	u.must("tenant", "add", "team-c", "--user", "team-b", "--share-user")
	u.must("tenant", "add", "team-c", "--user", "team-b") // an existing tenant gets another login

	u.must("tenant", "remove", "team-b") // without a CA
	assert.NotContains(t, u.must("acl", "show"), "cache/team-b-*")
	u.must("tenant", "remove", "team-c")
	assert.Equal(t, 1, strings.Count(u.must("acl", "show"), "removed tenant"), "one rule has all the names")
	u.fails("--same-team", "tenant", "add", "team-b", "--user", "other")
	u.must("tenant", "add", "team-b", "--user", "other", "--same-team")
	u.fails("--same-team", "tenant", "add", "team-c")
	u.must("tenant", "add", "team-c", "--same-team")
	assert.NotContains(t, u.must("acl", "show"), "removed tenant")
	u.must("secret", "set", "x", "--file", file)
	u.must("run", "--cpus", "0.1", "--secret", "x,env=X", "--", "sh", "-c", `test -n "$X"`)
}
