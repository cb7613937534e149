package ca

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/meros-project/meros/offer/access"
)

const (
	day       = 24 * time.Hour
	year      = 365 * day
	maxGroups = 16
	maxUses   = 100_000
)

var certificateGroups = []string{access.GroupAdmin, access.GroupOperator, access.GroupViewer, access.GroupFramework, access.GroupSlave, access.GroupMaster}

// IsBuiltInGroup reports whether a certificate names a group as GROUP.DOMAIN.
func IsBuiltInGroup(group string) bool { return slices.Contains(certificateGroups, group) }

// IsNode reports whether groups are those of a server, whose certificate may name hosts.
func IsNode(groups []string) bool {
	return slices.ContainsFunc(groups, func(g string) bool {
		return g == access.GroupMaster || g == access.GroupSlave || g == access.GroupFramework
	})
}

// Complete fills in the defaults of a new bearer or join token that lives for ttl, and validates it.
func (g *Grant) Complete(ttl time.Duration, now time.Time) error {
	g.Groups = slices.Clone(g.Groups)
	for i := range g.Groups {
		g.Groups[i] = strings.ToLower(g.Groups[i])
	}
	g.Groups = Union(nil, g.Groups)
	if g.Kind == KindJoin {
		ttl, g.Uses = cmp.Or(ttl, day), cmp.Or(g.Uses, 1)
		if IsNode(g.Groups) {
			g.Lifetime = cmp.Or(g.Lifetime, 30*day)
		}
		g.Lifetime = cmp.Or(g.Lifetime, year) // a person's certificate does not renew itself
		g.Principal = cmp.Or(g.Principal, nodePrincipal(g.Groups))
	}
	ttl = cmp.Or(ttl, 90*day)
	g.Expires = now.Add(ttl).UTC().Round(0)
	switch {
	case g.Principal == "" || len(g.Principal) > 64 || strings.Trim(strings.ToLower(g.Principal), "abcdefghijklmnopqrstuvwxyz0123456789._@-") != "":
		return fmt.Errorf("principal %.80q: must be 1 to 64 letters, digits and ._@-", g.Principal)
	case ttl < time.Second || ttl > 10*year:
		return fmt.Errorf("ttl %v: must be from 1s to 87600h", ttl)
	case len(g.Note) > 200 || !utf8.ValidString(g.Note) || strings.ContainsFunc(g.Note, unicode.IsControl):
		return fmt.Errorf("note %.80q: must be one line of at most 200 bytes", g.Note)
	case g.Kind != KindJoin && (g.Uses != 0 || g.Lifetime != 0):
		return fmt.Errorf("uses %d, certificate lifetime %v: only a join token has them", g.Uses, g.Lifetime)
	case g.Kind == KindJoin && (g.Uses < 1 || g.Uses > maxUses):
		return fmt.Errorf("uses %d: must be from 1 to %d", g.Uses, maxUses)
	case g.Kind == KindJoin && (g.Lifetime < 5*time.Second || g.Lifetime > MaxLifetime):
		return fmt.Errorf("certificate lifetime %v: must be from 5s to 43800h", g.Lifetime)
	case len(g.Groups) > maxGroups:
		return fmt.Errorf("groups: %d are given (allowed: at most %d)", len(g.Groups), maxGroups)
	}
	for _, group := range g.Groups {
		switch {
		case group == "" || len(group) > 63 || strings.Trim(group, "abcdefghijklmnopqrstuvwxyz0123456789-") != "":
			return fmt.Errorf("group %.80q: must be 1 to 63 letters, digits and dashes", group)
		case group == access.GroupTask || group == access.GroupLocal || group == access.GroupCertified:
			return fmt.Errorf("group %q: is assigned by the cluster, and cannot be in a token", group)
		case g.Kind != KindJoin && (group == access.GroupMaster || group == access.GroupSlave):
			return fmt.Errorf("group %q: needs a join token, because nodes use certificates", group)
		}
	}
	return nil
}

// nodePrincipal is the default name of masters and slaves. Nodes do not choose their names, or a
// slave could claim a person's rules. Nodes that also run frameworks share one name, because all
// instances of a framework need the same principal.
func nodePrincipal(groups []string) string {
	switch {
	case !slices.Contains(groups, access.GroupMaster) && !slices.Contains(groups, access.GroupSlave):
		return ""
	case len(groups) == 1:
		return groups[0]
	}
	return "node"
}
