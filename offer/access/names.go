package access

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/offer"
)

// A Reservation keeps framework names for its principals.
type Reservation struct {
	// Principals are required, and as in a Rule.
	Principals []string `json:"principals"`
	// Frameworks are names, or prefixes that end in "*", in any letter case. Required.
	Frameworks []string `json:"frameworks"`
}

func (r Reservation) validate(where string) error {
	const allowed = "a name, or a prefix such as team-*"
	if len(r.Frameworks) == 0 {
		return invalid(where+"frameworks", "", "a list, each entry "+allowed)
	}
	for _, text := range r.Frameworks {
		if prefix := strings.TrimSuffix(text, "*"); !plainText(prefix) || strings.Contains(prefix, "*") {
			return invalid(where+"frameworks", text, allowed)
		}
	}
	return nil
}

func (r Reservation) covers(name string) bool {
	return slices.ContainsFunc(r.Frameworks, func(text string) bool {
		prefix, star := strings.CutSuffix(strings.ToLower(text), "*")
		return name == prefix || star && strings.HasPrefix(name, prefix)
	})
}

// MayName reports whether p may run a framework of a name, whatever the mode, and whether the
// policy's names list it. Unless they do, "marathon" and "chronos" are reserved for services.
func (t *Table) MayName(p Principal, name string) (allowed, listed bool) {
	name = strings.ToLower(strings.TrimSpace(name))
	subjects := subjectsOf(p)
	for _, r := range t.policy.Names {
		if r.covers(name) {
			listed = true
			allowed = allowed || slices.ContainsFunc(r.Principals, func(text string) bool { return slices.Contains(subjects, subjectNamed(text)) })
		}
	}
	if !listed && !t.builtIn && (name == frameworknames.Marathon || name == frameworknames.Chronos) {
		return p.Name == name || t.isService(p), false
	}
	return allowed || !listed || p.In(GroupMaster), listed
}

// IsService reports whether the caller can be a Marathon or a Chronos: it is allowed Review, and
// unless it is an operator, no rule lists apps or jobs for it. It is true without a policy.
func (t Terms) IsService() bool { return t.table == nil || t.table.isService(t.principal) }

func (t *Table) isService(p Principal) bool {
	writes := uint32(1)<<indexOf(WriteApp) | 1<<indexOf(WriteJob) | 1<<indexOf(WriteObject)
	customer := slices.ContainsFunc(subjectsOf(p), func(name subjectName) bool {
		return t.subjects[name] != nil && t.subjects[name].listed&writes != 0
	})
	return t.Decide(p, Review, Object{}).Allowed && (!customer || t.Decide(p, ManageSlaves, Object{}).Allowed)
}

// CheckName denies a framework name that is reserved for others.
func (t Terms) CheckName(ctx context.Context, name string) error {
	if t.table == nil {
		return nil
	}
	allowed, listed := t.table.MayName(t.principal, name)
	if allowed {
		return nil
	}
	why := fmt.Sprintf("the policy reserves the name %.80q for others", name)
	if !listed {
		why += " (allowed: the principal of that name, and services, which a rule allows access.review)"
	}
	return t.Deny(ctx, Subscribe, Object{FrameworkName: name}, why)
}

// CheckFramework is CheckName for a whole framework. One that serves a kind receives every spec of that
// kind, so its name must be reserved for the caller, unless the caller may write all those objects.
func (t Terms) CheckFramework(ctx context.Context, f *offer.Framework) error {
	if err := t.CheckName(ctx, f.Name); err != nil || !f.ServesKind() || t.Allows(WriteObject, Object{Name: f.Name + "/"}) {
		return err
	}
	if _, listed := t.table.MayName(t.principal, f.Name); listed {
		return nil
	}
	const why = "the policy's names do not give it this kind; an admin can run: meros tenant allow KIND --principal PRINCIPAL"
	return t.Deny(ctx, Subscribe, Object{FrameworkName: f.Name}, why)
}

// definitionOf returns the app or job that a task of Marathon or Chronos belongs to, and the action
// that changes it. The task's ID names it: "team_web.UUID" or "ct:DUE:ATTEMPT:JOB". A pod's tasks
// end in the container's name. The ID of a batch job's task begins with the job's, which is a name
// that its owner may write.
func definitionOf(o *Object) (write Action, name string) {
	id := string(o.Task)
	switch o.FrameworkName {
	default: // a controller's is KIND~NAME~KEY~SERIAL
		if parts := strings.SplitN(id, "~", 4); len(parts) == 4 && parts[0] == o.FrameworkName {
			return WriteObject, parts[0] + "/" + parts[1]
		}
	case frameworknames.Batch:
		return WriteJob, id
	case frameworknames.Chronos:
		if parts := strings.SplitN(id, ":", 4); len(parts) == 4 && parts[0] == "ct" {
			return WriteJob, parts[3]
		}
	case frameworknames.Marathon:
		if app := frameworknames.AppOfTask(id); app != "" {
			return WriteApp, app
		}
	}
	return "", ""
}
