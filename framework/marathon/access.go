package marathon

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/internal/httpaccess"
	"github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer/access"
)

// check is access.Check with Marathon's form of error.
func (m *Marathon) check(ctx context.Context, a access.Action, o access.Object) *spec.Error {
	o.Owner = m.relay.Principal()
	if err := access.Check(ctx, a, o); err != nil {
		return spec.Errorf(httpaccess.Status(err), "%v", err)
	}
	return nil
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
func (c *call) visibleApps(k *core.Core, group string, tasks bool) []App {
	return slices.DeleteFunc(k.Apps(group, tasks), func(a App) bool { return !c.sees(a.ID) })
}

// prune removes from a group what the caller may not view, and reports whether anything is left.
func (c *call) prune(g *core.Group) bool {
	g.Apps = slices.DeleteFunc(g.Apps, func(a App) bool { return !c.sees(a.ID) })
	g.Pods = slices.DeleteFunc(g.Pods, func(p any) bool {
		pod, ok := p.(*spec.Pod)
		return !ok || !c.sees(pod.ID)
	})
	g.Groups = slices.DeleteFunc(g.Groups, func(sub *core.Group) bool { return !c.prune(sub) })
	return g.ID == "/" || len(g.Apps)+len(g.Pods)+len(g.Groups) > 0 || c.sees(g.ID)
}

// authorizer returns Request.Authorize for the caller. It checks, and so audits, each right once.
func (c *call) authorizer() func(core.Claim) *spec.Error {
	type right struct {
		action access.Action
		object access.Object
	}
	ctx, granted := c.r.Context(), map[right]bool{}
	return func(claim core.Claim) *spec.Error {
		rights := []right{{access.WriteApp, access.Object{Name: claim.ID}}}
		if def := claim.Definition; def != nil {
			parts := []*spec.App{def}
			if def.Pod != nil {
				parts = def.Pod.Parts()
			}
			for _, part := range parts {
				rights = append(rights, right{access.RunAs, access.Object{User: part.User}})
				for _, name := range slices.Sorted(maps.Keys(part.Secrets)) {
					rights = append(rights, right{access.ViewApp, access.Object{Name: secretName(part.Secrets[name].Source)}})
				}
			}
			// The first role is open to every app. An app of an unknown role runs in it, too.
			if slices.Index(c.m.cfg.Core.Roles, def.Role) > 0 {
				rights = append(rights, right{access.Subscribe, access.Object{Role: def.Role}})
			}
		}
		for _, r := range rights {
			if !granted[r] {
				if err := c.m.check(ctx, r.action, r.object); err != nil {
					return err
				}
				granted[r] = true
			}
		}
		return nil
	}
}

// secretName is the name under which a policy sees a secret: the source team/db is /team/db. A source
// that could lead elsewhere is only for those who may view everything.
func secretName(source string) string {
	if slices.Contains(strings.Split(source, "/"), "..") {
		return ""
	}
	return "/" + strings.TrimPrefix(source, "/")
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
		case []core.Step:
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
