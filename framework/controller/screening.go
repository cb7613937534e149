package controller

import (
	"context"
	"errors"
	"fmt"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/internal/httpaccess"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// screenAndDo is Do for requests that may come from the REST API.
func (in *instance) screenAndDo(q controllercore.Request, done func(controllercore.Reply)) bool {
	l := in.leading()
	if l != nil {
		l.asHandler(func() { l.screenAndAsk(q, done) })
	}
	return l != nil
}

// screenAndAsk is ask, after a check of the rights of a new sender.
func (l *leadership) screenAndAsk(q controllercore.Request, done func(controllercore.Reply)) {
	var screening *controllercore.Screening
	l.loop.View(func() { screening = l.core.ScreeningFor(&q) })
	if screening == nil || l.asking[q.ID] {
		l.ask(q, done)
		return
	}
	l.asking[q.ID] = true // so that copies are dropped meanwhile
	l.in.checks.Go(func() {
		refusal := l.in.screenSender(l.ctx, &q, screening)
		l.asHandler(func() {
			delete(l.asking, q.ID)
			if refusal == nil {
				l.ask(q, done)
			} else {
				done(controllercore.Reply{Err: refusal})
			}
		})
	})
}

// screenSender refuses an input whose sender would make the object's next Start fail. That is a
// forecast: authorize still checks every task.
func (in *instance) screenSender(ctx context.Context, q *controllercore.Request, s *controllercore.Screening) *offer.Refusal {
	o := in.policyObject(q.Name)
	var err error
	if len(s.Samples) > 0 {
		err = in.admitSender(ctx, q.Caller, o, s.Samples)
	} else if s.Owner.Remote {
		err = in.admitToOwnersRole(ctx, q.Caller, s.Owner, o)
	}
	if err == nil {
		return nil
	}
	reason := offer.ReasonRegistryUnavailable
	if _, denied := errors.AsType[*access.Denial](err); denied {
		reason = offer.ReasonForbidden
	}
	return offer.Refuse(reason, fmt.Sprintf("%s %q: the sender of a value or an event must be allowed to run its tasks: %v", in.core.Kind, q.Name, err))
}

// admitToOwnersRole checks a sender against the role that the policy ties the owner to, if any.
func (in *instance) admitToOwnersRole(ctx context.Context, sender, owner controllercore.Caller, o access.Object) error {
	_, terms, err := in.actAs(ctx, owner, o)
	if err != nil {
		return err
	}
	role := terms.Role(access.WriteObject, o.Name)
	if role == "" {
		return nil
	}
	if ctx, terms, err = in.actAs(ctx, sender, o); err != nil {
		return err
	}
	return httpaccess.CheckRole(ctx, terms, access.WriteObject, o, role, in.core.Role)
}
