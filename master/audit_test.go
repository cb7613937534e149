package master_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

func TestAudit_NamesWhatWasMade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		var token pki.Token
		_, text := s.ask("admin", "POST /access/tokens", `{"principal": "bob", "groups": ["veiwer", "viewer"]}`)
		require.NoError(t, json.Unmarshal([]byte(text), &token))
		assert.Contains(t, token.Warning, "names the group veiwer,")
		assert.Equal(t, map[string]string{"token": token.ID, "kind": "bearer", "holder": "bob", "groups": "veiwer,viewer"}, s.audited()[0].Details)

		policy, _ := json.Marshal(tenantsPolicy())
		var set struct{ Version uint64 }
		_, text = s.ask("admin", "PUT /access/policy", string(policy))
		require.NoError(t, json.Unmarshal([]byte(text), &set))
		assert.Equal(t, map[string]string{"version": fmt.Sprint(set.Version)}, s.audited()[0].Details)
	})
}

func TestAudit_RefusedTakeoverAndTeardown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSecured(t, tenantsPolicy(), master.Config{})
		_, id := s.tenant(s.slave())
		s.audited()
		denied := func(action access.Action) {
			t.Helper()
			records := s.audited()
			require.Len(t, records, 1)
			r := records[0]
			assert.Equal(t, []any{"bob", action, id, access.Denied}, []any{r.Principal, r.Action, r.Object.Framework, r.Result})
		}
		for _, f := range []offer.Framework{{ID: id, Name: "mine"}, {Name: "secret-name", Capabilities: offer.StandBy}} {
			f.Roles = []string{"team-bob"}
			bob := s.dial("bob")
			bob.send(&message.Subscribe{Framework: f})
			refusal := next[*message.Error](bob)
			assert.Equal(t, offer.ReasonPrincipalChanged, refusal.Reason)
			assert.NotContains(t, refusal.Message, "alice")
			denied(access.Subscribe)
		}
		code, text := s.ask("bob", "POST /api/v1/scheduler", fmt.Sprintf(`{"type": "SUBSCRIBE", "framework_id": {"value": %[1]q}, "subscribe":
			{"framework_info": {"id": {"value": %[1]q}, "user": "bob", "name": "mine", "role": "team-bob"}}}`, id))
		assert.Equal(t, 200, code, "a client would retry an HTTP error for ever")
		assert.Contains(t, text, "has another principal")
		denied(access.Subscribe)
		s.ask("bob", "POST /api/v1/scheduler", fmt.Sprintf(`{"type": "TEARDOWN", "framework_id": {"value": %q}}`, id))
		denied(access.Teardown)
	})
}
