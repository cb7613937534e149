package master

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/offer/access"
)

// The fixture is a log, with an entry in hexadecimal on each line. It admits the framework "jobs"
// without a principal, raises the level to 9, gives that framework one, and bars the replica c:5050.
func TestReplicasFixture(t *testing.T) {
	stored, err := os.ReadFile("testdata/replicas.entries")
	require.NoError(t, err)
	f := newFSM(nil)
	for i, line := range strings.Fields(string(stored)) {
		entry, err := hex.DecodeString(line)
		require.NoError(t, err)
		_, err = f.Apply(uint64(i+1), entry)
		require.NoError(t, err)
	}
	jobs, found := f.view().Framework("f-1")
	require.True(t, found)
	require.Equal(t, "node", jobs.Framework.Principal)
	require.True(t, credentials.IsBarred(f.view().Items(), nil, "c:5050"))
	require.False(t, credentials.IsBarred(f.view().Items(), nil, "b:5050"))
}

func TestSubmittedRoles(t *testing.T) {
	submits := access.Rule{Principals: []string{"group:a"}, Grant: "tenant", Roles: []string{"a"}, Jobs: []string{"a-*"}}
	subscribes := func(principal, role string) access.Rule {
		return access.Rule{Principals: []string{principal}, Actions: []access.Action{access.Subscribe}, Roles: []string{role}}
	}
	for name, c := range map[string]struct {
		rules []access.Rule
		want  message.RoleSet
	}{
		"nobody submits":         {[]access.Rule{subscribes("group:gpu", "gpu")}, nil},
		"one tenant":             {[]access.Rule{submits}, message.RoleSet{"a"}},
		"a second group":         {[]access.Rule{submits, subscribes("group:gpu", "gpu")}, message.RoleSet{"a", "gpu"}},
		"a member's own role":    {[]access.Rule{subscribes("member", "b"), submits}, message.RoleSet{"a", "b"}},
		"the default role":       {[]access.Rule{submits, subscribes("group:gpu", "*")}, message.RoleSet{message.EveryRole}},
		"the program's own role": {[]access.Rule{submits, subscribes("node", "product")}, message.RoleSet{"a"}},
	} {
		policy := access.Initial()
		policy.Rules = append(policy.Rules, c.rules...)
		table, err := access.Compile(policy)
		require.NoError(t, err, name)
		require.Equal(t, c.want, submittedRoles(policy, table, "node"), name)
	}
}
