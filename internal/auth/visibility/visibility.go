// Package visibility decides what a caller may see of frameworks, their problems and reserved resources.
// Masters, slaves and the console share it, so that they show the same.
package visibility

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// OfFramework returns the object for a framework and its tasks.
func OfFramework(f offer.Framework) access.Object {
	return access.Object{Framework: f.ID, FrameworkName: f.Name, Owner: f.Principal, Role: JoinRoles(RequiredRoles(&f))}
}

// UnknownRole stands for roles that are not known. Only a caller who may use every role has it.
const UnknownRole = "**"

// JoinRoles returns access.Object.Role for work in some roles. No roles mean that they are not known.
func JoinRoles(roles []string) string { return cmp.Or(strings.Join(roles, " "), UnknownRole) }

// RequiredRoles returns the roles that a framework cannot do without, which are its first. The others
// come and go with the policy, as Marathon's do with its tenants.
func RequiredRoles(f *offer.Framework) []string {
	for _, l := range f.Labels {
		if l.Key != message.RequiredRolesLabel {
			continue
		}
		if n, err := strconv.Atoi(l.Value); err == nil && n > 0 {
			return f.Roles[:min(n, len(f.Roles))]
		}
	}
	return f.Roles
}

// OfTask returns the object for one task of a framework.
func OfTask(f offer.Framework, task offer.TaskID) access.Object {
	o := OfFramework(f)
	o.Task = task
	return o
}

// RunsForOthers is frameworknames.SharesTasks for any framework: it is also true of a controller.
func RunsForOthers(f *offer.Framework) bool {
	return frameworknames.SharesTasks(f.Name) || f.ServesKind()
}

// Problem reports whether the caller, who need not see the framework, may see one of its problems.
// That is so if it is about an app, a job or an object that the caller may view.
func Problem(ctx context.Context, f *offer.Framework, p offer.Problem) bool {
	switch {
	case f.Name == frameworknames.Marathon && (p.Kind == "service" || p.Kind == "deployment"):
		return access.Can(ctx, access.ViewApp, access.Object{Name: p.Subject})
	case f.ServesKind() && p.Kind == "object" && strings.HasPrefix(p.Subject, f.Name+"/"):
		return access.Can(ctx, access.ViewObject, access.Object{Name: p.Subject})
	case (f.Name == frameworknames.Chronos || f.Name == frameworknames.Batch) && p.Kind == "job":
		return access.Can(ctx, access.ViewJob, access.Object{Name: p.Subject})
	}
	return false
}

// Resources returns resources as the caller may see them. Of what is reserved for a role that
// it can neither use nor reserve for, it sees the amounts: volumes and labels name other people's tasks.
func Resources(ctx context.Context, all resource.Resources) resource.Resources {
	hidden := func(r resource.Resource) bool {
		o := access.Object{Role: r.Role()}
		return len(r.Reservations) > 0 && !access.Can(ctx, access.Subscribe, o) && !access.Can(ctx, access.Reserve, o)
	}
	if !slices.ContainsFunc(all, hidden) || access.Can(ctx, access.ViewFramework, access.Object{}) {
		return all
	}
	var out resource.Resources
	for _, r := range all {
		if hidden(r) {
			r.Volume, r.Shared, r.SharedCount, r.Reservations = nil, false, 0, slices.Clone(r.Reservations)
			for i := range r.Reservations {
				r.Reservations[i].Principal, r.Reservations[i].Labels = "", nil
			}
		}
		out = out.Add(resource.Resources{r})
	}
	return out
}
