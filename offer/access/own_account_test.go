package access

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOwnAccount_IsTheOnlyUserOfAMappedPrincipal(t *testing.T) {
	t.Parallel()
	table, err := Compile(&Policy{Rules: []Rule{
		{Principals: []string{"group:lab"}, Grant: "tenant", Users: []string{":principal"}, Jobs: []string{"lab-*"}}}})
	require.NoError(t, err)
	for name, own := range map[string]string{"ada": "~ada", "root": "~root", "ada:docker": "~", "a b": "~", "": "~"} {
		p := Principal{Name: name, Groups: []string{"lab"}}
		part, err := Compile(table.For(p))
		require.NoError(t, err)
		assert.Equal(t, []string{own}, table.For(p).Rules[0].Users)
		assert.Equal(t, own, Terms{table, p}.User(WriteJob, "lab-1"))
		for _, user := range []string{own, "", name, "~bob", ":principal", "~ada:docker", "root"} {
			assert.Equal(t, user == own, table.Decide(p, RunAs, Object{User: user}).Allowed, "%q as %q", name, user)
			assert.Equal(t, user == own, part.Decide(p, RunAs, Object{User: user}).Allowed, "%q as %q", name, user)
		}
	}
}
