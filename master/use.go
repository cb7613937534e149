package master

import (
	"context"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// takeUse keeps samples of use away from the core, and so from recordings. It returns what is left
// of a message, or nil.
func (c *conn) takeUse(msg message.Message) message.Message {
	switch m := msg.(type) {
	case *message.SlaveRegister:
		c.openUseLink(m.Program)
	case *message.SlaveReregister:
		c.openUseLink(m.Program)
	case *message.UseAnswer:
		if link := c.useLink(); link != nil {
			link.Deliver(m)
			return nil
		}
	case *message.Pong:
		if m.Use == nil {
			break
		}
		if link := c.useLink(); link != nil {
			link.Record(m.Use)
		}
		bare := *m
		bare.Use = nil
		return &bare
	}
	return msg
}

// openUseLink prepares a link, which is used only once the core has registered the slave.
func (c *conn) openUseLink(p *message.Program) {
	measures := p != nil && p.Features&message.FeatureUse != 0
	if ep := c.epoch; measures && c.useLink() == nil {
		c.use.Store(top.NewLink(func(q *message.UseQuery) { c.sendNow(ep.envelope(q)) }))
	}
}

func (c *conn) useLink() *top.Link {
	link, _ := c.use.Load().(*top.Link)
	return link
}

func (ep *epoch) useLinks() map[offer.SlaveID]*top.Link {
	conns := ep.slaveConns()
	links := make(map[offer.SlaveID]*top.Link, len(conns))
	for id, c := range conns {
		links[id] = c.useLink()
	}
	return links
}

// measureUse answers a query on behalf of the caller of ctx.
func (m *Master) measureUse(ctx context.Context, q top.Query) (top.Result, error) {
	ep := m.current.Load()
	if ep == nil {
		return top.Result{}, m.notLeading()
	}
	viewing, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return top.Cluster{View: ep.readView(viewing), Links: ep.useLinks()}.Top(ctx, q), nil
}

// throttlingProblems uses the latest whole view, because a tenant's hides the framework of its apps.
func (m *Master) throttlingProblems() []mastercore.Problem {
	ep := m.current.Load()
	if ep == nil {
		return nil
	}
	return top.Cluster{View: ep.view.Load().view, Links: ep.useLinks()}.Problems()
}
