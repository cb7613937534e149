package master

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// checkNamesake refuses a token for a tenant's member whose name the policy lists for somebody else.
// An entry that lists a name applies to everybody of that name, whatever their groups.
func (m *Master) checkNamesake(spec pki.TokenSpec) error {
	policy, _, _ := m.policy() // one that cannot be read gives nobody anything
	if policy == nil || m.cfg.Authorizer != nil {
		return nil
	}
	var tenants []string
	for _, group := range spec.Groups {
		if group = strings.ToLower(group); isTenantGroup(policy, group) {
			tenants = append(tenants, group)
		}
	}

	name := spec.Principal
	entry := visibility.EntryListing(policy, name, func(access.Rule) bool { return false })
	isMember := func(tenant string) bool {
		return name == tenant || isListedWith(policy, name, tenant) || m.hasCredential(name, tenant)
	}
	if len(tenants) == 0 || entry == "" || slices.ContainsFunc(tenants, isMember) {
		return nil
	}
	return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("principal %.80q: the policy's %s lists this name, so a member of %s would get its rights; "+
		"choose another name, or if it is the same person, add the name to the principals of that tenant's rule with meros acl set FILE",
		name, entry, tenants[0]))
}

func isTenantGroup(p *access.Policy, group string) bool {
	return !ca.IsBuiltInGroup(group) && slices.ContainsFunc(p.Rules, func(r access.Rule) bool { return grantsTenant(r, group) })
}

// isListedWith reports whether a tenant's rule lists a name beside the tenant's group.
func isListedWith(p *access.Policy, name, group string) bool {
	return slices.ContainsFunc(p.Rules, func(r access.Rule) bool { return grantsTenant(r, group) && slices.Contains(r.Principals, name) })
}

func grantsTenant(r access.Rule, group string) bool {
	return strings.EqualFold(r.Grant, "tenant") && namesGroup(r, group)
}

func namesGroup(r access.Rule, group string) bool {
	return slices.ContainsFunc(r.Principals, func(p string) bool {
		kind, name, _ := strings.Cut(p, ":")
		return name == group && strings.EqualFold(kind, "group")
	})
}

// hasCredential reports whether a valid token or certificate has a name and a group. A further one for
// that member gives nobody new rights.
func (m *Master) hasCredential(name, group string) bool {
	isToken := func(t pki.Token) bool { return t.Principal == name && slices.Contains(t.Groups, group) }
	isCertificate := func(c pki.Certificate) bool {
		return c.Principal == name && slices.Contains(c.Groups, group) && !c.Revoked && !c.Ended
	}
	status, _ := m.CAStatus() // without the built-in CA, only tokens are known
	return slices.ContainsFunc(m.Tokens(), isToken) || slices.ContainsFunc(status.Certificates, isCertificate)
}
