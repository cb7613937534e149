package master

import (
	"context"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

// node returns the embedded node that runs this master, or nil.
func (m *Master) node() *hosted.Node {
	n, _ := m.cfg.Services.(*hosted.Node)
	return n
}

func (m *Master) nodeProblems() []offer.Problem {
	if n := m.node(); n != nil {
		return n.Problems()
	}
	return nil
}

func (m *Master) serviceFigures() []metrics.Figure {
	if n := m.node(); n != nil {
		return metrics.Of(n.Handler)
	}
	return metrics.Of(m.cfg.Services)
}

// checkAdmitsNode refuses a program's valid policy that bars the parts of its own node, where those
// can have no identity but the group local.
func (m *Master) checkAdmitsNode(ctx context.Context, p *access.Policy) error {
	_, hasCaller := access.PrincipalFrom(ctx)
	identifies := m.cfg.TLS != nil || m.cfg.Authenticator != nil || m.cfg.Authorizer != nil
	if m.node() == nil || hasCaller || identifies {
		return nil
	}
	table, err := access.Compile(p)
	if err != nil || !table.Enforced() {
		return err
	}

	refuse := func(part string, action access.Action) error {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("policy: would bar this node's own %s, which without TLS is only in group:%s "+
			"(required: a rule that allows that group %s, or a cluster with TLS)", part, access.GroupLocal, action))
	}
	trial := &access.Checker{Authorizer: table}
	ctx = trial.Context(ctx, access.Principal{Groups: []string{access.GroupLocal}}, "", "")
	if m.node().HasSlave && !access.Can(ctx, access.RegisterSlave, access.Object{}) {
		return refuse("slave", access.RegisterSlave)
	}
	for _, name := range m.node().Frameworks() {
		if f, known := m.standByNamed(name); known && !maySubscribe(ctx, f) {
			return refuse("framework "+name, access.Subscribe)
		}
	}
	return nil
}

func maySubscribe(ctx context.Context, f offer.Framework) bool {
	if slices.ContainsFunc(f.Labels, func(l resource.Label) bool { return l.Key == message.RequiredRolesLabel }) {
		f.Roles = f.Roles[:min(len(f.Roles), 1)] // it goes on without the others
	}
	return !deniesFramework(ctx, &f)
}
