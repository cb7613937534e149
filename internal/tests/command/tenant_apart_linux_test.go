//go:build integration

package command

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// With the documented commands, a team gets nothing that is another's.
func TestTenants_StayApart(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	l := startTenantLife(t)
	l.namesakes()
	l.existingWork()
}

func (l *tenantLife) member(name, team string) cliUser {
	u := newUser(l.t)
	u.must("login", strings.TrimSpace(l.admin.must("token", "create", name, "--join", "--group", team)))
	return u
}

func (l *tenantLife) namesakes() {
	own, other := l.member("ci", "team-a"), l.member("ci", "team-b")
	own.must(strings.Fields("run --name build --cpus 0.1 --mem 32 -- echo classified")...)
	assert.Contains(l.t, l.succeeds(own, "logs", "build"), "classified")
	assert.NotContains(l.t, other.must("tasks", "--all")+other.must("frameworks", "--all"), "build")
	other.fails("build", "logs", "build")

	l.admin.fails("choose another name", "token", "create", "marathon", "--join", "--group", "team-b")
	var p access.Policy
	l.admin.decode(&p, "acl", "show")
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"carol"}, Grant: "viewer"})
	p.Names = append(p.Names, access.Reservation{Principals: []string{"etl"}, Frameworks: []string{"loader"}})
	text, err := json.Marshal(p)
	require.NoError(l.t, err)
	l.admin.must("acl", "set", writeTempFile(l.t, string(text)))
	l.admin.fails("--same-team", "tenant", "add", "carol")
	l.admin.fails("names entry", "tenant", "add", "etl")
}

func (l *tenantLife) existingWork() {
	const job = `"command": "true", "schedule": "R/2100-01-01T00:00:00Z/P1D", "mem": 32, "disk": 1`
	l.admin.must("apply", writeTempFile(l.t, `[{"id": "/data/db", "instances": 0, "cmd": "true"}, {"name": "data-export", `+job+`},
		{"id": "/web/db", "role": "web", "instances": 0, "cmd": "true"}, {"name": "web-export", "role": "web", `+job+`},
		{"name": "database", `+job+`}]`))
	l.admin.must(strings.Fields("submit --id data-load --hold --cpus 0.1 -- true")...)
	l.admin.must("secret", "set", "web/password", "--file", writeTempFile(l.t, "x"))

	_, err := l.admin.try("tenant", "add", "data")
	require.ErrorContains(l.t, err, "--same-team")
	for _, name := range []string{"/data/db", "data-export", "data-load"} {
		assert.ErrorContains(l.t, err, name)
	}
	assert.NotContains(l.t, err.Error(), "database")
	assert.NotContains(l.t, l.admin.must("tenant", "list"), "data")

	l.admin.must("tenant", "add", "data", "--same-team")
	l.admin.must("tenant", "add", "data") // an existing tenant gets another login
	l.admin.must("tenant", "add", "web")  // its work is in its role
}

func TestToken_RevokeAfterUse(t *testing.T) {
	t.Parallel()
	testenv.Integration(t)
	c, _ := initCluster(t)
	c.login()
	create := func(args ...string) (token pki.Token) {
		c.admin.decode(&token, append([]string{"token", "create", "--join"}, args...)...)
		return token
	}
	signIn := func() (cliUser, string) {
		u, token := newUser(t), create("alice", "--group", "viewer")
		u.must("login", token.Token)
		return u, token.ID
	}

	first, id := signIn()
	namesake, kept := signIn()
	_, err := c.admin.try("token", "revoke", id)
	require.ErrorContains(t, err, "--certificates")
	assert.NotContains(t, c.admin.must("token"), id)
	first.must("slaves")
	commands := regexp.MustCompile(`meros (ca revoke \w+)`).FindAllStringSubmatch(err.Error(), -1)
	require.Len(t, commands, 1)
	c.admin.must(strings.Fields(commands[0][1])...)
	first.fails("revoked", "slaves")
	c.admin.fails("does not exist", "token", "revoke", id)

	c.admin.must("token", "revoke", kept, "--certificates", "keep")
	namesake.must("slaves")
	c.admin.must("token", "revoke", kept, "--certificates", "revoke") // the token is gone, as after its expiry
	namesake.fails("revoked", "slaves")

	var p access.Policy
	c.admin.decode(&p, "acl", "show")
	p.Rules = append(p.Rules, access.Rule{Principals: []string{"clerk"}, Actions: []access.Action{access.ManageTokens}})
	text, err := json.Marshal(p)
	require.NoError(t, err)
	c.admin.must("acl", "set", writeTempFile(t, string(text)))
	clerk := newUser(t) // may not list certificates
	clerk.must("login", create("clerk").Token)
	clerk.must("token", "revoke", create("unused").ID)
	c.admin.fails("revoke, keep", "token", "revoke", id, "--certificates", "all")

	node := create("marathon", "--group", "framework")
	_, err = pki.Open(t.Context(), pki.Config{Dir: t.TempDir(), Token: node.Token})
	require.NoError(t, err)
	c.admin.must("token", "revoke", node.ID, "--certificates", "revoke")
	assert.Regexp(t, `marathon .* valid`, c.admin.must("ca"))
}
