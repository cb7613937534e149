package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/internal/httpaccess"
	"github.com/meros-project/meros/framework/internal/memgrowth"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// policyObject is an object as the policy names it.
func (in *instance) policyObject(name string) access.Object {
	return access.Object{Name: in.core.Kind + "/" + name}
}

// shareOf returns a caller's caps, or nil if it has none.
func (in *instance) shareOf(terms access.Terms) *controllercore.Share {
	caps := terms.Cap()
	if !terms.Capped() && caps.Principals == nil {
		return nil
	}
	objects, tasks := terms.Share(in.core.Limits.Objects, caps.Objects), terms.Share(in.core.Limits.Tasks, caps.Instances)
	mib := terms.Share(store.MaxStore>>20, min(caps.StoreMiB, 2047))
	_, names := terms.JointServiceNames()
	return &controllercore.Share{Own: controllercore.Usage{Objects: objects.Own, Tasks: tasks.Own, Bytes: mib.Own << 20, ServiceNames: terms.ServiceNames()},
		All: controllercore.Usage{Objects: objects.All, Tasks: tasks.All, Bytes: mib.All << 20, ServiceNames: names}}
}

// authorize checks a pass's new tasks against the present policy, as if each caller launched them. It
// may have to ask a master. The tasks get each default from the first caller who has one, but
// their access from the object, so that a change of the policy closes no service by itself.
func (in *instance) authorize(ctx context.Context, e controllercore.Authorize) controllercore.Authorized {
	verdict, o := controllercore.Authorized{Token: e.Token, Name: e.Name, Starts: e.Starts}, in.policyObject(e.Name)
	contexts, terms := make([]context.Context, len(e.Callers)), make([]access.Terms, len(e.Callers))
	defaults := taskdefaults.Defaults{Access: e.Access}
	for i, c := range e.Callers {
		var err error
		if contexts[i], terms[i], err = in.actAs(ctx, c, o); err != nil {
			verdict.Err = "Start: " + err.Error()
			return verdict
		}
		httpaccess.Defaults(terms[i], access.WriteObject, o.Name).Fill(&defaults.Role, &defaults.User, &defaults.DiskIO, nil)
		verdict.Share = cmp.Or(verdict.Share, in.shareOf(terms[i]))
	}
	tenant := slices.IndexFunc(terms, access.Terms.Capped) // the owner, or else the editor
	for _, s := range e.Starts {
		s.SetDefaultRole(cmp.Or(defaults.Role, in.core.Role), in.core.Kind)
		for _, t := range s.Tasks() {
			for _, caller := range slices.Backward(terms) {
				taskdefaults.SetHostRoots(&t.Task, caller.HostRoots())
			}
			defaults.Apply(&t.Task, &t.Role)
			if tenant >= 0 {
				httpaccess.ConfineShared(&t.Task, terms[tenant].Role(access.WriteObject, o.Name), e.Callers[tenant].Name)
			}
			for i := range terms {
				if err := in.admitTask(contexts[i], terms[i], o, t, s.Retry()); err != nil {
					verdict.Err = fmt.Sprintf("Start %q: %v", s.Key, err)
					return verdict
				}
			}
		}
	}
	for _, sender := range e.Senders {
		if err := in.admitSender(ctx, sender, o, e.Starts); err != nil {
			verdict.Err = fmt.Sprintf("Start: %v; %q has sent the object a value or an event, so grant it that right, "+
				"or have the owner apply the object again, which drops them", err, sender.Name)
			if _, denied := errors.AsType[*access.Denial](err); denied {
				verdict.Denied = &sender
			}
			break
		}
	}
	return verdict
}

// actAs returns the context and the terms of a caller who may still write the object.
func (in *instance) actAs(ctx context.Context, c controllercore.Caller, o access.Object) (context.Context, access.Terms, error) {
	ctx = in.cfg.Access.Context(ctx, access.Principal{Name: c.Name, Groups: c.Groups, User: c.User}, "", "pass of "+o.Name)
	terms, err := access.TermsOf(ctx)
	if err == nil && !access.Can(ctx, access.WriteObject, o) {
		err = access.Check(ctx, access.WriteObject, o)
	}
	return ctx, terms, err
}

func (in *instance) admitSender(ctx context.Context, sender controllercore.Caller, o access.Object, starts []controllercore.Start) error {
	ctx, terms, err := in.actAs(ctx, sender, o)
	if err != nil {
		return err
	}
	for _, s := range starts {
		for _, t := range s.Tasks() {
			if err := in.admitTask(ctx, terms, o, t, s.Retry()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (in *instance) admitTask(ctx context.Context, terms access.Terms, o access.Object, t *launcher.Task, retry launcher.Retry) error {
	if err := httpaccess.CheckRole(ctx, terms, access.WriteObject, o, t.Role, in.core.Role); err != nil {
		return err
	}
	switch listed := terms.Roles(); {
	case !terms.Capped():
	case t.Role != in.core.Role && !slices.Contains(listed, t.Role) && !slices.Contains(listed, "**"): // the framework joins each role
		return terms.Deny(ctx, access.Subscribe, access.Object{Role: t.Role}, fmt.Sprintf("the policy does not list it (allowed: %q)", listed))
	case t.Task.Executor != nil && !warmcall.Is(&t.Task):
		return terms.Deny(ctx, access.RunAs, o, "a tenant's task has a custom executor (allowed: a command or a function)")
	}
	task := t.Task
	for _, v := range t.Volumes {
		task.Resources = task.Resources.Add(resource.Resources{resource.NewScalar(resource.Disk, v.Size)})
	}
	o.User = in.user
	if c := cmp.Or(task.Command, cmp.Or(task.Executor, &offer.Executor{}).Command); c != nil {
		o.User = cmp.Or(c.User, o.User)
	}
	o.FrameworkName = in.core.Kind
	if err := terms.Admit(ctx, o, &task, nil); err != nil {
		return err
	}
	if retry.MaxMemory > 0 {
		if err := terms.Admit(ctx, o, new(memgrowth.Largest(task, retry.MemoryFactor, retry.MaxMemory)), nil); err != nil {
			return fmt.Errorf("with Retry.MaxMemory %v: %w", retry.MaxMemory, err)
		}
	}
	err := access.Check(ctx, access.RunAs, o)
	if _, denied := errors.AsType[*access.Denial](err); denied && task.Command == nil {
		return fmt.Errorf("%w; a function runs as its controller's user, so start a command, or have an operator add %q to your users in the policy",
			err, cmp.Or(o.User, ":default"))
	}
	return err
}
