package master

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// lockoutBy finds the connected slaves and frameworks that a policy would no longer admit.
func (m *Master) lockoutBy(ctx context.Context, p *access.Policy) (out masterhttp.Lockout) {
	table, err := access.Compile(p)
	if err != nil || !table.Enforced() || m.cfg.Authorizer != nil {
		return out
	}
	m.mu.Lock()
	conns := slices.Collect(maps.Keys(m.conns))
	m.mu.Unlock()

	trial := &access.Checker{Authorizer: table} // without an auditor, since nothing is denied yet
	for _, c := range conns {
		asPeer := trial.Context(ctx, c.peer.principal, c.peer.from, "")
		if c.peer.isSlave() {
			out.ConnectedSlaves++
			if !access.Can(asPeer, access.RegisterSlave, access.Object{}) {
				out.Slaves = append(out.Slaves, describeWithGroups(c.peer.principal))
			}
		}
		if name, denied := m.deniedFramework(asPeer, c.peer); denied {
			out.Frameworks = append(out.Frameworks, fmt.Sprintf("%.80q", name))
		}
	}
	return out
}

func (p *peer) isSlave() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slave
}

// deniedFramework reports whether p is a framework whose name or roles the rules of ctx deny.
func (m *Master) deniedFramework(ctx context.Context, p *peer) (name string, denied bool) {
	id := p.id.Load()
	if id == nil {
		return "", false
	}
	r, known := m.fsm.view().Framework(*id)
	if !known {
		return "", false
	}
	return r.Framework.Name, deniesFramework(ctx, &r.Framework)
}

func deniesFramework(ctx context.Context, f *offer.Framework) bool {
	terms, err := access.TermsOf(ctx)
	losesName := err == nil && terms.CheckFramework(ctx, f) != nil
	losesRole := slices.ContainsFunc(f.Roles, func(role string) bool {
		return !access.Can(ctx, access.Subscribe, access.Object{Role: role})
	})
	return losesName || losesRole
}

// explainNoRule tells a caller that no rule of an enforced policy applies to it. It is empty if one does.
func (m *Master) explainNoRule(p access.Principal) string {
	table := m.storedPolicy().table
	policyDecides := table.Enforced() && m.cfg.Authorizer == nil && !p.In(access.GroupMaster)
	if !policyDecides || len(table.For(p).Rules) > 0 {
		return ""
	}
	return fmt.Sprintf("no rule of the policy names %s, so you may see and do nothing; ask an admin to add one", describeWithGroups(p))
}

func describeWithGroups(p access.Principal) string {
	const maxGroups = 10
	if p.Name == "" {
		return p.String() // which has the groups
	}
	if len(p.Groups) == 0 {
		return p.String() + " (no groups)"
	}

	groups := strings.Join(p.Groups[:min(len(p.Groups), maxGroups)], ", ")
	if more := len(p.Groups) - maxGroups; more > 0 {
		groups += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("%s (groups: %s)", p, groups)
}
