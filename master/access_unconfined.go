package master

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// A tenantFilter keeps tenants' work off slaves that lack offer.AbilityTenants, where a task could
// read a master's keys. The core refuses such launches. So that frameworks do not attempt them, their
// demands ask for the ability, and their plain offers of those slaves are declined for them.
type tenantFilter struct {
	m    *Master
	caps cpuCaps

	mu    sync.Mutex
	table *access.Table // from which roles was computed
	roles message.RoleSet
}

// rolesOf returns the roles in which a framework's tasks count as a tenant's.
func (f *tenantFilter) rolesOf(p *peer) message.RoleSet {
	stored := f.m.storedPolicy()
	if f.m.replicas == nil || !stored.table.Enforced() {
		return nil
	}
	// Instances of the program's own frameworks have the replicas' principal, also on workers.
	replicas := f.m.identity.Leaf().Subject.CommonName
	own := p.builtIn || p.principal.Name == replicas
	if terms := termsIn(stored.table, p.principal); !own && terms.Capped() && !terms.IsService() {
		return message.RoleSet{message.EveryRole}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.table != stored.table {
		policy, err := decodePolicy(stored.stored)
		if err != nil {
			return message.RoleSet{message.EveryRole}
		}
		f.table, f.roles = stored.table, submittedRoles(policy, stored.table, replicas)
	}
	return f.roles
}

func termsIn(table *access.Table, p access.Principal) access.Terms {
	checker := access.Checker{Authorizer: table}
	terms, _ := access.TermsOf(checker.Context(context.Background(), p, "", "")) // a table never fails
	return terms
}

// submittedRoles returns the roles in which tenants' apps, jobs and objects may run. A policy does
// not say who is in which group, so one that submits work may have the roles of any other tenant.
func submittedRoles(policy *access.Policy, table *access.Table, replicas string) message.RoleSet {
	var roles message.RoleSet
	submitted := false
	for _, rule := range policy.Rules {
		for _, text := range rule.Principals {
			p := principalNamed(text)
			terms := termsIn(table, p)
			runsOwnWork := terms.IsService() || p.Name == replicas || p.In(access.GroupFramework)
			switch {
			case !terms.Capped():
			case submitsWork(rule):
				submitted = true
				own := slices.Concat(rule.Roles, terms.Roles())
				if len(own) == 0 { // its work gets each framework's default role
					return message.RoleSet{message.EveryRole}
				}
				roles = append(roles, own...)
			case !runsOwnWork:
				roles = append(roles, terms.Roles()...)
			}
		}
	}
	if !submitted {
		return nil
	}
	if slices.Contains(roles, resource.AnyRole) {
		return message.RoleSet{message.EveryRole}
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

func submitsWork(rule access.Rule) bool {
	writes := slices.ContainsFunc(rule.Actions, func(a access.Action) bool {
		return slices.Contains([]access.Action{access.WriteApp, access.WriteJob, access.WriteObject}, access.Action(strings.ToLower(string(a))))
	})
	return writes || rule.Grant != "" && len(rule.Apps)+len(rule.Jobs)+len(rule.Objects) > 0
}

func principalNamed(text string) access.Principal {
	if kind, group, ok := strings.Cut(text, ":"); ok && strings.EqualFold(kind, "group") {
		return access.Principal{Name: text, Groups: []string{group}}
	}
	return access.Principal{Name: text}
}

// mark returns a framework's message, or a copy that says which of its work is a tenant's.
func (f *tenantFilter) mark(p *peer, msg message.Message) message.Message {
	switch asked := msg.(type) {
	case *message.Accept:
		if roles, capped := f.rolesOf(p), f.caps.rolesOf(f.m, p); len(roles)+len(capped) > 0 {
			marked := *asked
			marked.TenantRoles, marked.CappedRoles = roles, capped
			return &marked
		}
	case *message.Demands:
		if roles := f.rolesOf(p); len(roles) > 0 {
			return markDemands(*asked, roles, p.firstRole())
		}
	}
	return msg
}

func (p *peer) firstRole() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.roles) == 0 {
		return resource.AnyRole
	}
	return p.roles[0]
}

func markDemands(demands message.Demands, roles message.RoleSet, defaultRole string) *message.Demands {
	demands.Declare = slices.Clone(demands.Declare)
	for i := range demands.Declare {
		d := &demands.Declare[i]
		if !roles.Contains(cmp.Or(d.Role, defaultRole)) {
			continue
		}
		d.Units = slices.Clone(d.Units)
		for j := range d.Units {
			d.Units[j].Needs.Abilities |= offer.AbilityTenants
		}
	}
	return &demands
}

// withhold returns a message for c without the plain offers that it could not use, or nil if none is
// left. It runs on the loop.
func (f *tenantFilter) withhold(ep *epoch, c *conn, msg message.Message) message.Message {
	refusesTenants := func(o offer.Offer) bool { return o.Demand == "" && o.Support.Lacks&offer.AbilityTenants != 0 }
	sent, ok := msg.(*message.Offers)
	if !ok || f.m.replicas == nil || !slices.ContainsFunc(sent.Offers, refusesTenants) {
		return msg
	}
	roles := f.rolesOf(c.peer)
	rest := new(message.Offers)
	for _, o := range sent.Offers {
		if !refusesTenants(o) || !roles.Contains(o.Role) {
			rest.Offers = append(rest.Offers, o)
			continue
		}
		decline := &message.Decline{Offers: []offer.OfferID{o.ID}, Filter: offer.Filter{Refuse: time.Minute}}
		ep.loop.Complete(mastercore.Received{Conn: c.id, Principal: c.peer.principal.Name, Message: decline})
		f.m.reportEvent(offer.Problem{Code: "slave-refuses-tenants", Severity: offer.SeverityInfo, Kind: "slave", Subject: string(o.SlaveID),
			Message: "is not offered to tenants, because its tasks are not confined and could read a master's keys",
			Advice:  "Add workers for tenants, let the replicas use namespaces, or set Config.AllowUnconfinedTenants."})
	}
	if len(rest.Offers) == 0 {
		return nil
	}
	return rest
}
