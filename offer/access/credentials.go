package access

import (
	"cmp"
	"crypto/tls"
	"slices"
	"strings"
)

// FromCertificate returns the principal of a connection's verified client certificate, or the zero
// Principal if there is none. With a domain, the DNS name GROUP.DOMAIN puts it in that group, if the
// group is admin, operator, viewer, framework, slave or master. The organizational unit
// "meros-group:NAME" puts it in any other group. Without a domain it is in GroupCertified, and in the
// groups that it names in the domain "meros".
func FromCertificate(state *tls.ConnectionState, domain string) Principal {
	if state == nil || len(state.VerifiedChains) == 0 || len(state.VerifiedChains[0]) == 0 {
		return Principal{}
	}
	leaf := state.VerifiedChains[0][0]
	p := Principal{Name: leaf.Subject.CommonName, Expires: leaf.NotAfter}
	if leaf.SerialNumber != nil {
		p.Credential = "certificate " + leaf.SerialNumber.Text(16)
	}
	if p.Name == "" && len(leaf.DNSNames) > 0 {
		p.Name = leaf.DNSNames[0]
	}
	for _, name := range leaf.DNSNames {
		// Other names in the domain are hosts, and must not become groups.
		if group, ok := strings.CutSuffix(name, "."+cmp.Or(domain, defaultDomain)); ok && isRole(group) {
			p.Groups = append(p.Groups, group)
		}
	}
	if domain == "" {
		p.Groups = append(p.Groups, GroupCertified)
		return p
	}
	for _, unit := range leaf.Subject.OrganizationalUnit {
		switch group, ok := strings.CutPrefix(unit, "meros-group:"); group {
		case GroupAdmin, GroupOperator, GroupViewer, GroupFramework, GroupSlave, GroupMaster, GroupTask, GroupLocal, GroupCertified:
		default:
			if ok {
				p.Groups = append(p.Groups, group)
			}
		}
	}
	return p
}

// defaultDomain is the domain of the built-in CA and of deploy/certs. In any other domain, a name such
// as master.example.org may be just a host's.
const defaultDomain = "meros"

// isRole reports whether a certificate names a group by a DNS name.
func isRole(group string) bool {
	return slices.Contains([]string{GroupAdmin, GroupOperator, GroupViewer, GroupFramework, GroupSlave, GroupMaster}, group)
}

// HasEveryRole reports whether p has a certificate that names no role, in a cluster without a TLS
// domain. Such a certificate may be a master's.
func (p Principal) HasEveryRole() bool {
	return p.In(GroupCertified) && !slices.ContainsFunc(p.Groups, isRole)
}
