package main

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

func TestAddTenantRules(t *testing.T) {
	p := access.Initial()
	for _, want := range []bool{true, false} {
		changed, err := addTenantRules(p, "team-a", "team-a", nil)
		require.NoError(t, err)
		assert.Equal(t, want, changed)
	}
	assert.Equal(t, "team-a", tenantWithUser(p, "team-a", "team-b"))
	assert.Empty(t, tenantWithUser(p, "team-a", "team-a"))
	assert.Empty(t, tenantWithUser(p, "team-b", "team-b"))
	_, err := addTenantRules(p, "team-a", "root", nil)
	assert.ErrorContains(t, err, `has another rule "tenant team-a"`)
	for _, name := range []string{"team", "team-a-b"} {
		_, err = addTenantRules(p, name, name, nil)
		assert.ErrorContains(t, err, "would overlap the jobs team-a-*")
	}
}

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
	u.must("secret", "set", "x", "--file", file)
	u.must("run", "--cpus", "0.1", "--secret", "x,env=X", "--", "sh", "-c", `test -n "$X"`)
}

func TestReadPolicy_NamesLineAndRule(t *testing.T) {
	const head = "rules:\n  - {principals: [a], grant: admin}\n  - principals: [b]\n    grant: tenant\n"
	for tail, want := range map[string]string{
		"    users: [1000]\n": `line 5: rule 2: users: is of type number (allowed: a string); write it in quotes`,
		"    user: [x]\n":     `line 5: rule 2: unknown field "user"`,
		"    apps: [x]\n":     `line 5: rule 2: apps "x": is not valid`,
	} {
		file := filepath.Join(t.TempDir(), "policy.yaml")
		require.NoError(t, os.WriteFile(file, []byte(head+tail), 0o600))
		_, err := readPolicy(&cobra.Command{}, file)
		assert.ErrorContains(t, err, want)
	}
}

func TestOrUpgrade(t *testing.T) {
	assert.ErrorContains(t, orUpgrade(&client.Error{Status: http.StatusNotFound, Message: "404 page not found"}), "upgrade the masters")
	missing := &client.Error{Status: http.StatusNotFound, Reason: offer.ReasonUnknownID}
	assert.Same(t, missing, orUpgrade(missing))
}

func TestTrimLine(t *testing.T) {
	for in, want := range map[string]string{"a\n": "a", "\ufeffa b\r\n": "a b", "a\nb\n": "a\nb\n", "\xff\n": "\xff\n", "\x00\n": "\x00\n"} {
		assert.Equal(t, want, string(trimLine([]byte(in))))
	}
}

func FuzzParseSecretRef(f *testing.F) {
	for _, seed := range []string{"", "a", "a,env=X", "a,file=/k,owner=1:2,mode=0440", "a,file=k,mode=9", "a,env=X,file=k"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if ref, err := parseSecretRef(text); err == nil {
			assert.NotEqual(t, ref.Variable == "", ref.Path == "")
			assert.LessOrEqual(t, uint32(ref.Mode), uint32(0o777))
		}
	})
}
