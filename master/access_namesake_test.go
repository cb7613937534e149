package master_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
	"github.com/meros-project/meros/offer/resource"
)

// teamsPolicy is tenantsPolicy with groups, as meros tenant add writes it. Only Bob is listed by name.
func teamsPolicy() *access.Policy {
	p := tenantsPolicy()
	p.Rules[4].Principals = []string{"group:team-alice"}
	p.Rules[5].Principals = []string{"group:team-bob", "bob"}
	return p
}

// newTeams puts Alice in her team's group. The caller "namesake" has her name, and is in Bob's team.
func newTeams(t *testing.T, p *access.Policy) *secured {
	s := newSecured(t, p, master.Config{})
	s.tls["alice"] = s.certify("alice", access.GroupFramework, "team-alice")
	s.tls["namesake"] = s.certify("alice", "", "team-bob")

	token, err := s.m.CreateToken(t.Context(), pki.TokenSpec{Principal: "alice", Groups: []string{access.GroupFramework, "team-alice"}})
	require.NoError(t, err)
	s.tokens["alice-token"] = token.Token
	return s
}

// A framework is resumed by whoever has its name and may use the roles that it cannot do without.
func TestTakeover_NeedsTheRequiredRoles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newTeams(t, teamsPolicy())
		s.tls["both"] = s.certify("alice", "", "team-alice", "team-bob")
		start := func(roles []string, labels ...resource.Label) offer.FrameworkID {
			return s.dial("both").subscribe(offer.Framework{Name: "f", Roles: roles, Labels: labels, FailoverTimeout: time.Hour})
		}
		resume := func(who string, id offer.FrameworkID, role string) message.Message {
			p := s.dial(who)
			p.send(&message.Subscribe{Framework: offer.Framework{ID: id, Name: "f", Roles: []string{role}, FailoverTimeout: time.Hour}})
			e, err := p.receive()
			require.NoError(t, err)
			return e.Message
		}
		bothRoles := []string{"team-alice", "team-bob"}

		shared := start(bothRoles)
		for who, role := range map[string]string{"alice": "team-alice", "namesake": "team-bob"} {
			assert.IsType(t, &message.Error{}, resume(who, shared, role), who)
		}
		assert.IsType(t, &message.Subscribed{}, resume("both", shared, "team-bob"), "a member of two teams")

		joined := start(bothRoles, resource.Label{Key: message.RequiredRolesLabel, Value: "1"})
		assert.IsType(t, &message.Error{}, resume("namesake", joined, "team-bob"))
		assert.IsType(t, &message.Subscribed{}, resume("alice", joined, "team-alice"), "as Marathon after a tenant's removal")
	})
}

func TestCreateToken_RefusesAListedNameInAnotherTenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := teamsPolicy()
		p.Rules[4].Principals = append(p.Rules[4].Principals, "auditor")
		p.Rules = append(p.Rules, access.Initial().Rules[4:]...)
		p.Rules = append(p.Rules, access.Rule{Principals: []string{"auditor", "team-bob"}, Grant: "viewer"})
		s := newSecured(t, p, master.Config{})

		for _, c := range []struct {
			name    string
			groups  []string
			refused bool
		}{
			{"bob", []string{"team-alice"}, true},
			{"bob", []string{"Team-Alice"}, true},
			{"marathon", []string{"team-alice"}, true},
			{"auditor", []string{"team-bob"}, true},
			{"team-bob", []string{"team-alice"}, true},
			{"auditor", []string{"team-alice"}, false}, // that tenant's rule lists the name too
			{"team-bob", []string{"team-bob"}, false},
			{"bob", []string{"team-bob"}, false},
			{"bob", []string{"team-alice", "team-bob"}, false},
			{"bob", []string{"no-tenant"}, false},
			{"marathon", []string{access.GroupFramework}, false},
			{"ci", []string{"team-alice"}, false},
		} {
			_, err := s.m.CreateToken(t.Context(), pki.TokenSpec{Principal: c.name, Groups: c.groups})
			if c.refused {
				assert.ErrorIs(t, err, &offer.Refusal{Reason: offer.ReasonInvalidField}, c)
			} else {
				assert.NoError(t, err, c)
			}
		}
	})
}

// A member who has a rule of her own gets a further token, as when her certificate is about to expire.
func TestCreateToken_RenewsAListedMember(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := teamsPolicy()
		s := newTeams(t, p)
		p.Admission = append(p.Admission, access.Admission{Principals: []string{"alice"}, HostPaths: []string{"/srv"}})
		require.NoError(t, s.m.SetPolicy(t.Context(), p))

		_, err := s.m.CreateToken(t.Context(), pki.TokenSpec{Principal: "alice", Groups: []string{"team-alice"}})
		assert.NoError(t, err)
		_, err = s.m.CreateToken(t.Context(), pki.TokenSpec{Principal: "alice", Groups: []string{"team-bob"}})
		assert.ErrorContains(t, err, "admission entry 1")
	})
}
