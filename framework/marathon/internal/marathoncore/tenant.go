package marathoncore

import (
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/offer"
)

// storeMiB is the default size of a framework's store.
const storeMiB = 256

// withUser gives a tenant's app without a user the tenant's. An app from before keeps the default
// user until its configuration changes, and always if that user owns files in its persistent
// volumes.
func withUser(t *marathontypes.Tenant, def, from *spec.App) *spec.App {
	if t == nil || def.RunsAs() != "" || from != nil && (def.SameConfig(from) || from.Resident() && from.RunsAs() == "") {
		return def
	}
	if user := t.User(def.ID); user != "" {
		return def.WithUser(user)
	}
	return def
}

// withRole puts a tenant's app without a role into the tenant's. An app from before stays where it
// is until it changes or grows, and always if it has persistent volumes.
func withRole(t *marathontypes.Tenant, def, from *spec.App) *spec.App {
	if t == nil || def.Role != "" || from != nil && def.Instances <= from.Instances && def.SameConfig(from) {
		return def
	}
	role := t.Role(def.ID)
	if role != "" && from != nil && from.Resident() {
		role = from.Role
	}
	if role == "" {
		return def
	}
	return def.WithRole(role)
}

// withDefaults gives a tenant's app the tenant's other defaults, unless it is only scaled or restarted.
// The role and the user come earlier, because they decide which volumes the app can use.
func withDefaults(t *marathontypes.Tenant, def, from *spec.App) *spec.App {
	if t == nil {
		return def
	}
	unchanged := func() bool { return from != nil && def.SameConfig(from) }
	diskIO, access := def.DiskIO, def.Access
	taskdefaults.Defaults{DiskIO: t.DiskIO, Access: t.Access}.Fill(nil, nil, &diskIO, &access)
	// A default of anyone opens no public address, but an app that has that access keeps it.
	widens := access == offer.AccessAnyone && (from == nil || from.Access != offer.AccessAnyone)
	if access != def.Access && def.HasPorts() && !unchanged() && !widens {
		def = def.WithAccess(access)
	}
	if diskIO != def.DiskIO && !unchanged() { // with its access, it may be the stored app again
		def = def.WithDefaultDiskIO(diskIO)
	}
	return def
}

// allowsRole reports whether an app may name a role. The client's right to it is claimed
// separately.
func (c *Core) allowsRole(role, id string, t *marathontypes.Tenant) bool {
	top, inside := topGroup(id)
	from := c.latest(id).def
	return slices.Contains(c.cfg.Roles, role) || inside && top == role || from != nil && from.Role == role ||
		t != nil && slices.Contains(t.Roles, role)
}

// A usage is what apps take, by Limit; the store in bytes.
type usage [marathontypes.LimitServiceNames + 1]int

func (u *usage) add(v *version, sign int) {
	if v.def == nil {
		return
	}
	if v.size == 0 {
		v.size = len(v.entry(v.def.ID, 0).Value)
	}
	u[marathontypes.LimitApps] += sign
	u[marathontypes.LimitInstances] += sign * v.def.Instances
	u[marathontypes.LimitServiceNames] += sign * min(v.def.Instances, 1)
	u[marathontypes.LimitStoreMiB] += sign * v.size
	for _, port := range v.def.ServicePorts() {
		if port != 0 {
			u[marathontypes.LimitServicePorts] += sign
		}
	}
}

func (u *usage) addGroup(g *spec.GroupInfo, sign int) {
	if g != nil {
		u[marathontypes.LimitGroups] += sign
	}
}

// checkShares refuses a draft that takes a tenant beyond its share. What does not grow is never
// refused.
func (c *Core) checkShares(h *change) *spec.Error {
	f, t := h.draft, h.ask.Request.Tenant
	if t == nil {
		return nil
	}
	var growth, own usage
	for _, id := range f.ids() {
		growth.add(f.apps[id], 1)
		growth.add(c.latest(id), -1)
	}
	for _, id := range sortedKeys(f.groups) {
		growth.addGroup(f.groups[id], 1)
		growth.addGroup(c.group(nil, id), -1)
	}
	if slices.Max(growth[:]) <= 0 {
		return nil
	}
	names := 0 // without service discovery they take no virtual IPs
	c.apps.Scan(func(id string, a *app) bool {
		if def := a.latest().def; def != nil && def.Instances > 0 && c.servesNames(h) {
			names++
		}
		if t.Owns(id) {
			own.add(a.latest(), 1)
		}
		return true
	})
	c.groups.Scan(func(id string, _ []groupVersion) bool {
		if t.Owns(id) {
			own.addGroup(c.group(nil, id), 1)
		}
		return true
	})
	ports := 0
	for port := c.cfg.PortMin; port <= c.cfg.PortMax; port++ {
		ports += min(c.totals.ports[port], 1)
	}
	for _, l := range []struct {
		of               marathontypes.Limit
		name             string
		limit, all, unit int
	}{{marathontypes.LimitApps, "apps", c.cfg.MaxApps, c.totals.apps, 1}, {marathontypes.LimitInstances, "instances", c.cfg.MaxInstances, c.totals.instances, 1},
		{marathontypes.LimitStoreMiB, "MiB of definitions", storeMiB, 0, 1 << 20}, {marathontypes.LimitGroups, "groups", c.cfg.MaxApps, 0, 1},
		{marathontypes.LimitServicePorts, "service ports", c.cfg.PortMax - c.cfg.PortMin + 1, ports, 1}, {marathontypes.LimitServiceNames, "service names", c.cfg.MaxApps, names, 1}} {
		most, all := t.Share(l.of, l.limit)
		switch more := growth[l.of]; {
		case more <= 0:
		case (own[l.of]+more-1)/l.unit >= most:
			return Errorf(403, "You would have too many %s (allowed by the policy's caps: %d).", l.name, most)
		case l.all > 0 && l.all+more > all:
			return Errorf(403, "There would be too many %s (allowed for all tenants together: %d).", l.name, all)
		}
	}
	return nil
}

// checkDeployments refuses one more deployment than the client may have.
func (c *Core) checkDeployments(h *change) *spec.Error {
	all, t := c.cfg.MaxDeployments, h.ask.Request.Tenant
	if t != nil {
		own, most := 0, 0
		most, all = t.Share(marathontypes.LimitDeployments, all)
		for _, d := range c.deployments {
			if !slices.Contains(h.conflicts, d) && d.affectsAny(t.Owns) {
				own++
			}
		}
		if own >= most {
			return Errorf(403, "%d deployments of your apps are running, which is your limit. Wait for one of them to end, or cancel it.", own)
		}
	}
	if len(c.deployments)-len(h.conflicts) >= all {
		return Errorf(403, "%d deployments are running, which is the limit. Wait for one of them to end.", len(c.deployments))
	}
	return nil
}

// hostRootsFor returns the host roots of a new version. An app that is only scaled or restarted keeps
// its roots. So does one that an operator edits, because its tenant can still change the links.
func hostRootsFor(t *marathontypes.Tenant, def, from *spec.App) []string {
	changed := from == nil || !def.SameConfig(from)
	switch {
	case t != nil && t.HostRoots != nil && changed:
		if slices.ContainsFunc(def.FinishedTasks(), taskdefaults.UsesHost) {
			return t.HostRoots
		}
	case from != nil:
		return from.HostRoots
	}
	return nil
}
