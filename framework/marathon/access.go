package marathon

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/meros-project/meros/framework/internal/httpaccess"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/internal/marathoncore"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// check is access.Check with Marathon's form of error.
func (m *Marathon) check(ctx context.Context, a access.Action, o access.Object) *spec.Error {
	o.Owner = m.relay.Principal()
	return accessError(access.Check(ctx, a, o))
}

func accessError(err error) *spec.Error {
	if err == nil {
		return nil
	}
	return marathoncore.Errorf(httpaccess.Status(err), "%v", err)
}

func (c *call) check(a access.Action, name string) *spec.Error {
	return c.m.check(c.r.Context(), a, access.Object{Name: name})
}

// sees reports whether the caller may view an app, a pod or a group; "" stands for all of them.
func (c *call) sees(id string) bool {
	return access.Can(c.r.Context(), access.ViewApp, access.Object{Name: id, Owner: c.m.relay.Principal()})
}

// seesAll is sees for a deployment or an event. One that is about no app is for those who see all.
func (c *call) seesAll(ids []string) bool {
	if len(ids) == 0 {
		return c.sees("")
	}
	return !slices.ContainsFunc(ids, func(id string) bool { return !c.sees(id) })
}

// appID reads the id of an app or a pod from a path, and checks that a reader may view it. Changes
// are checked by authorizer.
func (c *call) appID(path string) (string, *spec.Error) {
	id, err := c.id(path)
	if err == nil && c.r.Method == http.MethodGet {
		err = c.check(access.ViewApp, id)
	}
	return id, err
}

// visibleApps returns the apps and pods of a group that the caller may view.
func (c *call) visibleApps(k *marathoncore.Core, group string, tasks bool) []App {
	return slices.DeleteFunc(k.Apps(group, tasks), func(a App) bool { return !c.sees(a.ID) })
}

// prune removes from a group what the caller may not view, and reports whether anything is left.
func (c *call) prune(g *marathoncore.Group) bool {
	g.Apps = slices.DeleteFunc(g.Apps, func(a App) bool { return !c.sees(a.ID) })
	g.Pods = slices.DeleteFunc(g.Pods, func(p any) bool {
		pod, ok := p.(*spec.Pod)
		return !ok || !c.sees(pod.ID)
	})
	g.Groups = slices.DeleteFunc(g.Groups, func(sub *marathoncore.Group) bool { return !c.prune(sub) })
	return g.ID == "/" || len(g.Apps)+len(g.Pods)+len(g.Groups) > 0 || c.sees(g.ID)
}

// authorizer returns Request.Authorize for the caller. It checks, and so audits, each ID once.
func (c *call) authorizer(terms access.Terms) func(marathontypes.Claim) *spec.Error {
	ctx, granted := c.r.Context(), map[string]bool{}
	return func(claim marathontypes.Claim) *spec.Error {
		if !granted[claim.ID] {
			if err := c.check(access.WriteApp, claim.ID); err != nil {
				return err
			}
			granted[claim.ID] = true
		}
		o, def := access.Object{Name: claim.ID, Owner: c.m.relay.Principal()}, claim.Definition
		if def == nil && terms.Role(access.WriteApp, claim.ID) != "" {
			def = claim.Grown
		}
		if def == nil {
			return nil
		}
		roles := append(slices.Clip(c.m.cfg.Core.Roles), resource.AnyRole)
		if err := httpaccess.CheckRole(ctx, terms, access.WriteApp, o, def.Role, roles[0]); err != nil || claim.Definition == nil {
			return accessError(err)
		}
		for _, t := range def.FinishedTasks() {
			if err := httpaccess.CheckTask(ctx, terms, o, &t); err != nil {
				return accessError(err)
			}
		}
		for _, name := range slices.Sorted(maps.Keys(def.Secrets)) {
			if _, stored := def.Secrets[name].Stored(); stored {
				continue // checked with the finished task
			}
			if err := c.check(access.ViewApp, frameworknames.AppOfSecret(def.Secrets[name].Source)); err != nil {
				return err
			}
		}
		return nil
	}
}

// tenantOf returns Request.Tenant for a caller; nil if the policy gives it no roles, no caps and
// no defaults.
func tenantOf(terms access.Terms) *marathontypes.Tenant {
	k, roles := terms.Cap(), terms.Roles()
	defaults := taskdefaults.Of(terms)
	hostRoots := terms.HostRoots()
	hasDefaults := defaults != taskdefaults.Defaults{} || hostRoots != nil
	if !terms.Capped() && k.Principals == nil && roles == nil && !hasDefaults {
		return nil
	}
	caps := [...]int{marathontypes.LimitDeployments: k.Deployments, marathontypes.LimitApps: k.Apps, marathontypes.LimitInstances: k.Instances, marathontypes.LimitStoreMiB: k.StoreMiB,
		marathontypes.LimitGroups: 0, marathontypes.LimitServicePorts: 0}
	return &marathontypes.Tenant{
		Roles: roles, LowestPort: terms.LowestServicePort(), Access: defaults.Access, DiskIO: defaults.DiskIO, HostRoots: hostRoots,
		Role: func(id string) string { return terms.Role(access.WriteApp, id) },
		User: func(id string) string { return terms.User(access.WriteApp, id) },
		Owns: func(id string) bool { return terms.Allows(access.WriteApp, access.Object{Name: id}) },
		Share: func(of marathontypes.Limit, limit int) (own, all int) {
			if of == marathontypes.LimitServiceNames {
				joint, _ := terms.JointServiceNames()
				return cmp.Or(terms.ServiceNames(), limit), cmp.Or(joint, limit)
			}
			s := terms.Share(limit, caps[of])
			if of == marathontypes.LimitGroups || of == marathontypes.LimitServicePorts { // the cap on apps only ever raises these
				s.Own = max(s.Own, k.Apps)
			}
			return s.Own, s.All
		},
	}
}

// subjects returns the ids of the apps, pods and groups that an event is about.
func subjects(fields map[string]any) (ids []string) {
	for key, value := range fields {
		switch v := value.(type) {
		case string:
			if key == "appId" || key == "runSpecId" || key == "groupId" {
				ids = append(ids, v)
			}
		case *spec.App:
			ids = append(ids, v.ID)
		case []marathontypes.Step:
			for _, step := range v {
				for _, a := range step.Actions {
					ids = append(ids, a.App+a.Pod)
				}
			}
		case map[string]any:
			ids = append(ids, subjects(v)...)
		}
	}
	return ids
}
