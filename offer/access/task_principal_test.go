package access_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// The text is also the fixture of task_principals in a stored policy.
func TestTaskPrincipals(t *testing.T) {
	policy, err := access.ParsePolicy([]byte(`{"rules":[
		{"principals":["group:admin"],"grant":"admin"},
		{"principals":["group:operator"],"grant":"operator"},
		{"principals":["*"],"grant":"viewer"},
		{"principals":["group:shop"],"grant":"tenant","roles":["shop"],"task_principals":["shop"]},
		{"principals":["group:lab"],"grant":"tenant","roles":["lab"]},
		{"principals":["lab"],"actions":["role.set"],"roles":["lab"]},
		{"principals":["marathon"],"actions":["principal.use"],"task_principals":["shop"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	who := func(name string) access.Principal { return access.Principal{Name: name, Groups: []string{name}} }
	for name, want := range map[string]bool{"admin": true, "shop": true, "marathon": true, "operator": false, "lab": false} {
		assert.Equal(t, want, table.Decide(who(name), access.UsePrincipal, access.Object{Name: "shop"}).Allowed, name)
	}
	assert.False(t, table.Decide(who("shop"), access.UsePrincipal, access.Object{Name: "shop-2"}).Allowed)
	assert.False(t, access.Default().Decide(who(access.GroupFramework), access.UsePrincipal, access.Object{Name: "shop"}).Allowed)

	admit := func(name string) error {
		ctx := (&access.Checker{Authorizer: table}).Context(t.Context(), who(name), "", "")
		return access.Terms{}.Admit(ctx, access.Object{}, &offer.Task{Principal: offer.PrincipalRef{Name: "shop"}}, nil)
	}
	assert.NoError(t, admit("shop"))
	assert.ErrorAs(t, admit("lab"), new(*access.Denial))

	assert.Empty(t, table.BeyondTenant(who("shop")))
	assert.Equal(t, access.SetRole, table.BeyondTenant(who("lab")))
	assert.NotEmpty(t, table.BeyondTenant(who("operator")))

	policy.Rules[3].TaskPrincipals = []string{"shop-*"}
	assert.ErrorContains(t, policy.Validate(), `task_principals "shop-*": is not valid`)
}
