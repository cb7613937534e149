package master_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer/access"
)

func TestWhoami_PrefersTheCallersAccount(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		users         []string
		account, want string
	}{
		{[]string{"ann", "ben"}, "ben", "ben"},
		{[]string{"ann", "~ben"}, "ben", "~ben"},
		{[]string{"ann", "ben"}, "eve", "ann"},
		{[]string{"ann", "ben"}, "", "ann"},
		{[]string{":default", ":principal"}, "laptop", "~carol"},
		{[]string{":default", ":principal"}, "", ""},
		{[]string{":default"}, "ben", ""},
		{[]string{"*"}, "ben", "ben"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := tenantsPolicy()
			p.Rules = append(p.Rules, access.Rule{Principals: []string{"carol"}, Actions: []access.Action{access.RunAs}, Users: c.users})
			status, body := newSecured(t, p, master.Config{}).ask("carol", "GET /access/whoami?account="+c.account, "")
			require.Equal(t, http.StatusOK, status, body)
			var me struct {
				User string `json:"default_user"`
			}
			require.NoError(t, json.Unmarshal([]byte(body), &me))
			assert.Equal(t, c.want, me.User, "%v", c)
		})
	}
}

func TestWhoami_NamesTheCallersKinds(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := tenantsPolicy()
		p.Rules = append(p.Rules, access.Rule{Principals: []string{"alice"}, Grant: "tenant", Objects: []string{"cache/a-*", "cache/b-*"}})
		s := newSecured(t, p, master.Config{})
		_, body := s.ask("alice", "GET /access/whoami", "")
		assert.Contains(t, body, `"kinds":["cache"]`)
		_, body = s.ask("bob", "GET /access/whoami", "")
		assert.NotContains(t, body, "cache")
	})
}

func TestWhoami_ListsATenantsRoles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := tenantsPolicy()
		p.Rules = append(p.Rules, access.Rule{Principals: []string{"bob"}, Grant: "tenant", Roles: []string{"**"}})
		s := newSecured(t, p, master.Config{})
		for caller, want := range map[string][]string{"alice": {"team-alice"}, "bob": nil, "carol": {}, "operator": nil} {
			status, body := s.ask(caller, "GET /access/whoami", "")
			require.Equal(t, http.StatusOK, status, body)
			var me struct{ Roles []string }
			require.NoError(t, json.Unmarshal([]byte(body), &me))
			assert.Equal(t, want, me.Roles, caller)
		}
	})
}
