package master

import (
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// defaultsOf returns the first role and user that the policy gives a principal who may not use the
// default ones. Each is empty otherwise. Given the account from which the principal calls, the user is
// that account if the policy allows it, or else the one that :principal stands for.
func (m *Master) defaultsOf(p access.Principal, account string) (role, user string) {
	table := m.storedPolicy().table
	if !table.Enforced() || m.cfg.Authorizer != nil {
		return "", account
	}
	first := func(action access.Action, usual string, object func(string) access.Object, list func(access.Rule) []string) string {
		if table.Decide(p, action, object(usual)).Allowed {
			return ""
		}
		for _, rule := range table.For(p).Rules {
			for _, name := range list(rule) {
				if !strings.HasPrefix(name, ":") && table.Decide(p, action, object(name)).Allowed {
					return name
				}
			}
		}
		return ""
	}
	role = first(access.Subscribe, resource.AnyRole, func(s string) access.Object { return access.Object{Role: s} }, func(r access.Rule) []string { return r.Roles })
	for _, user := range []string{account, "~" + account, "~" + p.Name} {
		if account != "" && table.Decide(p, access.RunAs, access.Object{User: user}).Allowed {
			return role, user
		}
	}
	return role, first(access.RunAs, "", func(s string) access.Object { return access.Object{User: s} }, func(r access.Rule) []string { return r.Users })
}

// groupWarning names the groups of a new token that give its holder nothing.
func (m *Master) groupWarning(groups []string) string {
	policy, _, err := m.policy()
	if err != nil || m.cfg.Authorizer != nil {
		return ""
	}
	unnamed := slices.DeleteFunc(slices.Clone(groups), func(group string) bool {
		if policy == nil || group == access.GroupMaster {
			return ca.IsBuiltInGroup(group)
		}
		return slices.ContainsFunc(policy.Rules, func(r access.Rule) bool { return namesGroup(r, group) })
	})
	if len(unnamed) == 0 {
		return ""
	}
	return fmt.Sprintf("no rule of the policy names the group %s, so it gives the holder no rights; see meros acl show", strings.Join(unnamed, ", "))
}
