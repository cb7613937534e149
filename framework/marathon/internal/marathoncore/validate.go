package marathoncore

import (
	"cmp"
	"fmt"
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// normalizeDraft fills in roles, users, service ports and versions, and drops unchanged apps.
func (c *Core) normalizeDraft(f *draft, r *marathontypes.Request) *spec.Error {
	tenant := r.Tenant
	ports := draftPorts{used: map[int]bool{}, next: c.cfg.PortMin + c.portOffset}
	for _, v := range f.apps { // map order does not affect the result
		if v.def != nil {
			for _, port := range v.def.ServicePorts() {
				ports.used[port] = true
			}
		}
	}
	unchanged := map[string]bool{}
	for _, id := range f.ids() {
		v, from := f.apps[id], c.latest(id)
		back := v.configVersion // nonzero if it reverts to an earlier configuration
		v.at = f.version
		if back == 0 {
			v.configVersion = f.version
		}
		if v.def == nil {
			if from.def == nil {
				delete(f.apps, id)
			}
			continue
		}
		def := *v.def
		if def.Access == offer.AccessDefault && back == 0 && from.def != nil && from.def.Access.Private() {
			def = *def.WithAccess(from.def.Access) // leaving the field out opens nothing
		}
		if back != 0 && c.rollbackOpens(id, &def) {
			return spec.Invalid("/version", "has no access, and would open %s, whose access is %v; apply that version's definition with the access that you want", id, from.def.Access)
		}
		if role := c.enforcedRole(f, id); role != "" && (from.def == nil || from.def.Role != def.Role) { // existing apps keep their role
			if def.Role == "" {
				def = *def.WithRole(role)
			}
			if def.Role != role {
				return spec.Invalid("/role", "is %q, must be %q: its group has enforceRole", def.Role, role)
			}
		}
		def = *withVolumeRole(&c.cfg, withUser(tenant, withRole(tenant, &def, from.def), from.def))
		if def.Role != "" && back == 0 && !c.allowsRole(def.Role, id, tenant) {
			return spec.Invalid("/role", "is %q, must be the app's top-level group, a role that the policy lists for you, or one of %q", def.Role, c.cfg.Roles)
		}
		// An app that is only scaled or restarted was accepted before, perhaps under other rules.
		if err := allows(&c.cfg, &def); err != nil && (from.def == nil || !def.SameConfig(from.def)) {
			return err
		}
		if err := c.checkResidentChange(from.def, &def); err != nil && back == 0 {
			return err
		}
		declares := declaresPort(&def, from.def)
		if err := c.assignServicePorts(&def, from.def, &ports); err != nil {
			return err
		}
		if back == 0 {
			def = *withDefaults(tenant, &def, from.def) // it compares the assigned ports too
			def.Unpublished = staysUnpublished(tenant, &def, from.def, declares)
		}
		if back == 0 && mustChooseAccess(tenant, &def, from.def, declares) {
			return spec.Invalid("/access", "is not set, but %s serves clients; set it to tenant, cluster or anyone to say who can connect (a service port needs anyone); "+
				"an operator can set a default in the policy's admission rules, such as service_access: anyone", id)
		}
		if err := allowsAccess(&c.cfg, &def); err != nil && (from.def == nil || !def.SameConfig(from.def)) {
			return err
		}
		restoresAsItWas := back != 0 && (r.Do == marathontypes.Cancel || tenant == nil)
		if !restoresAsItWas {
			def.HostRoots = hostRootsFor(tenant, &def, from.def)
		}
		if def.Resident() {
			v.created = cmp.Or(from.created, f.version)
		}
		v.def = def.Versioned(f.version, spec.VersionInfo{LastScalingAt: f.version, LastConfigChangeAt: f.version})
		if back != 0 && back != from.configVersion {
			continue
		}
		if from.def == nil || !def.SameConfig(from.def) {
			continue
		}
		unchanged[id] = def.Instances == from.def.Instances && !f.restart[id] && slices.Equal(def.OnLoss(), from.def.OnLoss())
		v.def.VersionInfo.LastConfigChangeAt = from.def.VersionInfo.LastConfigChangeAt
		if !f.restart[id] {
			v.configVersion = from.configVersion
		}
	}
	c.dropUnchanged(f, unchanged)
	return nil
}

// dropUnchanged removes the unchanged apps from a draft, except those that nothing else would finish
// deploying: their deployment was cancelled earlier, or this draft replaces it and dependencies tie them
// to the draft's other apps. The rest go on in the remainder of their deployment.
func (c *Core) dropUnchanged(f *draft, unchanged map[string]bool) {
	replaced := map[*deployment]bool{}
	for _, id := range f.ids() {
		if a, ok := c.apps.Get(id); ok && a.deployment != nil && !unchanged[id] {
			replaced[a.deployment] = true
		}
	}

	var interrupted []string
	for _, id := range f.ids() {
		if !unchanged[id] {
			continue
		}
		a := c.appOf(id)
		unfinished := a.want != a.latest() || a.count(stale, terminating|inactive) > 0 || len(a.succession.earned) > 0
		abandoned := a.deployment == nil || replaced[a.deployment]
		switch {
		case !unfinished || !abandoned:
			delete(f.apps, id)
		case a.deployment != nil && f.splits:
			interrupted = append(interrupted, id)
		}
	}

	for _, id := range c.untied(f, interrupted) {
		delete(f.apps, id)
	}
}

func allowsAccess(cfg *marathontypes.Config, a *spec.App) *spec.Error {
	if a.Access == offer.AccessTenant && cmp.Or(a.Role, cfg.Roles[0]) == "*" {
		return spec.Invalid("/access", "is tenant, must be cluster or anyone in the role *, which everybody shares; or give the app and its clients a role")
	}
	return a.ValidatePrivate()
}

// draftPorts are the service ports of a draft's apps.
type draftPorts struct {
	used map[int]bool // those that the apps name, or were given
	next int          // where the search for a free one goes on
}

// freePort returns the lowest service port, at least from, that neither an app nor the draft has.
func (c *Core) freePort(draft *draftPorts, from int) int {
	port := c.totals.freePort(from)
	for draft.used[port] {
		port = c.totals.freePort(port + 1)
	}
	return port
}

// assignServicePorts replaces each service port of 0 with the app's previous port if possible, or
// else with one that neither an existing app nor the draft has.
func (c *Core) assignServicePorts(def, from *spec.App, draft *draftPorts) *spec.Error {
	if def.RequirePorts || def.Pod != nil {
		return nil
	}
	ports, had := []int{}, []int{}
	for _, p := range def.Served() {
		ports = append(ports, p.Port)
	}
	if from != nil {
		for _, p := range from.Served() {
			had = append(had, p.Port)
		}
	}
	for i, p := range ports {
		if p != 0 {
			continue
		}
		// Another app may have taken the port while this one was private.
		if i < len(had) && !slices.Contains(ports, had[i]) && (def.Access.Private() || !from.Access.Private() || c.totals.ports[had[i]] == 0) {
			ports[i] = had[i]
			continue
		}
		next := c.freePort(draft, draft.next)
		if next > c.cfg.PortMax {
			next = c.freePort(draft, c.cfg.PortMin)
		}
		if next > c.cfg.PortMax {
			return spec.Invalid(fmt.Sprintf("/portDefinitions/%d/port", i), "is 0, and no port from %d to %d is left", c.cfg.PortMin, c.cfg.PortMax)
		}
		ports[i] = next
		draft.used[next] = true
		draft.next = next + 1
	}
	def.Serve(ports)
	return nil
}

// checkDraft checks the rules that span apps: limits, clashes between app and group IDs, and
// cycles.
func (c *Core) checkDraft(f *draft) *spec.Error {
	apps, instances := c.totalsAfter(f)
	if instances > max(c.cfg.MaxInstances, c.totals.instances) {
		return spec.Invalid("/instances", "makes %d with those of all other apps, must be at most %d", instances, c.cfg.MaxInstances)
	}
	if apps > max(c.cfg.MaxApps, c.totals.apps) {
		return spec.Invalid("/id", "exceeds the limit on apps, there must be at most %d", c.cfg.MaxApps)
	}
	for _, id := range f.ids() {
		if f.apps[id].def == nil || c.latest(id).def != nil {
			continue
		}
		for g := appid.Parent(id); g != "/"; g = appid.Parent(g) {
			if c.defined(f, g) != nil {
				return spec.Invalid("/id", "is %s, but its parent %s is an app, must be a group", id, g)
			}
		}
		if c.isGroup(f, id) {
			return spec.Invalid("/id", "is %s, must not be that of a group", id)
		}
	}
	for _, id := range sortedKeys(f.groups) {
		for g := id; f.groups[id] != nil && g != "/"; g = appid.Parent(g) {
			if c.defined(f, g) != nil {
				return spec.Invalid("/id", "is %s, but %s is an app, must be a group", id, g)
			}
		}
	}
	return c.checkCycles(f)
}

// isGroup reports whether id was created as a group or contains an app or a group. It does not see
// the members that the draft adds: checkDraft checks the parents of those.
func (c *Core) isGroup(f *draft, id string) bool {
	if id == "/" || c.group(f, id) != nil {
		return true
	}
	found := false
	inside := func(other string, there bool) { found = found || there && other != id && appid.Under(other, id) }
	c.apps.Ascend(id+"/", func(other string, _ *app) bool {
		inside(other, c.defined(f, other) != nil)
		return !found && appid.Under(other, id)
	})
	c.groups.Ascend(id+"/", func(other string, _ []groupVersion) bool {
		inside(other, c.group(f, other) != nil)
		return !found && appid.Under(other, id)
	})
	return found
}
