package slave

import (
	"context"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/slave/internal/sandboxfiles"
)

// needs wraps a handler so that its caller must be allowed an action on the whole slave.
func needs(a access.Action, next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if access.Allow(w, r, a, access.Object{}) {
			next(w, r)
		}
	}
}

// needsPath wraps a handler so that its caller must be allowed to read the sandbox that the query
// parameter "path" names.
func (s *Slave) needsPath(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if access.Allow(w, r, access.ReadTask, s.objectOfPath(r.Context(), r.URL.Query().Get("path"))) {
			next(w, r)
		}
	}
}

// objectOfPath returns the task whose sandbox holds a virtual path. A malformed path gives the zero
// Object, which only a rule for all tasks allows.
func (s *Slave) objectOfPath(ctx context.Context, virtual string) access.Object {
	elements, err := sandboxfiles.SplitVirtual(virtual)
	if err != nil {
		return access.Object{}
	}
	framework, id := offer.FrameworkID(elements[1]), offer.TaskID(elements[3])
	if elements[2] == "tasks" {
		return s.objectOf(ctx, framework, id)
	}
	o := s.objectOf(ctx, framework, "") // a task may have an executor's ID, but not its role
	o.Task = id
	return o
}

// objectOfContainer returns the task or framework of a live container, or the zero Object if there
// is no such container.
func (s *Slave) objectOfContainer(ctx context.Context, container string) access.Object {
	specs := s.live.all(container)
	if container == "" || len(specs) == 0 {
		return access.Object{}
	}
	return s.objectOf(ctx, specs[0].Framework, specs[0].Task)
}

// visibleView returns the view without the frameworks, operations and reservation details that the
// caller may not see, or nil if no view is available.
func (s *Slave) visibleView(ctx context.Context) *slavecore.View {
	v := s.view(ctx)
	if v != nil {
		v.Slave.Resources = visibility.Resources(ctx, v.Slave.Resources)
		v.Frameworks = slices.DeleteFunc(v.Frameworks, func(f slavecore.FrameworkView) bool {
			return !access.Can(ctx, access.ViewFramework, visibility.OfFramework(withRoles(f)))
		})
		if !access.Can(ctx, access.ViewFramework, access.Object{}) {
			v.Operations = slices.DeleteFunc(v.Operations, func(o slavecore.OperationView) bool {
				return !slices.ContainsFunc(v.Frameworks, func(f slavecore.FrameworkView) bool { return f.ID == o.Framework })
			})
		}
	}
	return v
}

// taskFilter returns a function that reports whether the caller may see a task. An empty task ID
// asks about the framework itself. A tenant sees the tasks of its apps and jobs, but not their
// framework.
func (s *Slave) taskFilter(ctx context.Context) func(offer.FrameworkID, offer.TaskID) bool {
	if access.Can(ctx, access.ViewFramework, access.Object{}) {
		return func(offer.FrameworkID, offer.TaskID) bool { return true }
	}
	frameworks := map[offer.FrameworkID]*offer.Framework{}
	if v := s.view(ctx); v != nil {
		for _, f := range v.Frameworks {
			frameworks[f.ID] = new(withRoles(f))
		}
	}
	return func(id offer.FrameworkID, task offer.TaskID) bool {
		f := frameworks[id]
		return f != nil && access.Can(ctx, access.ViewFramework, visibility.OfTask(*f, task))
	}
}
