package master

import (
	"context"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/auth/visibility"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// reportGoneFor is how long queries without Since list a gone slave as missing. It is the default
// age of sandboxes.
const reportGoneFor = 7 * 24 * time.Hour

// takeHistory notes that a registering slave keeps a history, or delivers its answer. It reports
// whether the message was such an answer, which is not for the core.
func (c *conn) takeHistory(msg message.Message) bool {
	keeps := false
	switch m := msg.(type) {
	case *message.SlaveRegister:
		keeps = m.History
	case *message.SlaveReregister:
		keeps = m.History
	case *message.HistoryAnswer:
		link := c.history.Load()
		if link != nil {
			link.Deliver(m)
		}
		return link != nil
	}
	if ep := c.epoch; keeps && c.history.Load() == nil {
		c.history.Store(history.NewLink(func(m *message.HistoryQuery) { c.sendNow(ep.envelope(m)) }))
	}
	return false
}

// askHistory asks the slaves for their ended tasks, on behalf of the caller of ctx.
func (m *Master) askHistory(ctx context.Context, q history.Query) (history.Result, error) {
	ep := m.current.Load()
	if ep == nil {
		return history.Result{}, m.notLeading()
	}
	viewing, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	v := ep.readView(viewing)
	if p, _ := access.PrincipalFrom(ctx); m.cfg.Authorizer == nil && !access.Can(ctx, access.ViewFramework, access.Object{}) {
		q.Viewer = &history.Viewer{Principal: p, Policy: m.storedPolicy().table.For(p)}
	}
	peers, missing := ep.historyPeers(v, &q)
	known := rememberedTasks(ctx, v, &q)
	if a := m.files.archive.Load(); a != nil {
		known = a.Find(ctx, &q, known)
		missing = slices.DeleteFunc(missing, func(s history.Missing) bool { return a.Has(s.Slave) })
	}
	result, err := history.Ask(ctx, &q, peers, known)
	result.Missing = append(missing, result.Missing...)
	return result, err
}

// slaveConns returns the newest connection of each slave.
func (ep *epoch) slaveConns() map[offer.SlaveID]*conn {
	conns := map[offer.SlaveID]*conn{}
	ep.mu.Lock()
	defer ep.mu.Unlock()
	for _, c := range ep.conns {
		if id := c.slave.Load(); id != nil && (conns[*id] == nil || conns[*id].id < c.id) {
			conns[*id] = c
		}
	}
	return conns
}

// historyPeers sorts the slaves that a query concerns into those that can be asked and the rest.
func (ep *epoch) historyPeers(v *mastercore.View, q *history.Query) (peers []history.Peer, missing []history.Missing) {
	conns := ep.slaveConns()
	since, slaves := q.Since, v.Slaves()
	if since.IsZero() {
		since = time.Now().Add(-reportGoneFor)
	}
	if q.Slave != "" {
		since, slaves = q.Since, func(yield func(mastercore.Slave) bool) {
			if s, ok := v.Slave(q.Slave); ok {
				yield(s)
			}
		}
	}
	for s := range slaves {
		var why string
		switch c := conns[s.ID]; {
		case c != nil && c.history.Load() != nil:
			peers = append(peers, history.Peer{Slave: s.ID, Hostname: s.Hostname, Link: c.history.Load()})
			continue
		case s.State == mastercore.SlaveGone && s.Since.Before(since):
			continue
		case c != nil:
			why = "runs a release that keeps no history"
		case s.State == mastercore.SlaveRecovering:
			why = "has not reached the new leader yet"
		case s.State == mastercore.SlaveConnected: // the view is a moment old
			why = "is disconnected"
		default:
			why = "is " + string(s.State)
		}
		missing = append(missing, history.Missing{Slave: s.ID, Hostname: s.Hostname, Why: why})
	}
	return peers, missing
}

// rememberedTasks returns the newest ended tasks in the leader's memory that match. Some are on no
// slave's record, such as those that were refused or whose slave is gone.
func rememberedTasks(ctx context.Context, v *mastercore.View, q *history.Query) []history.Record {
	type hit struct {
		history.Key
		ref uint32
	}
	var hits []hit
	frameworks := map[offer.FrameworkID]*offer.Framework{}
	v.ScanTasks(func(f *offer.Framework) bool {
		frameworks[f.ID] = f
		return q.Framework == "" || f.ID == q.Framework
	}, func(t *mastercore.TaskBrief) bool {
		if t.State.Terminal() {
			r := history.Record{Key: history.Key{Ended: t.Time, Slave: t.Slave, Framework: t.Framework, ID: t.ID}, State: t.State, Name: t.Name, Role: t.Role,
				FrameworkName: frameworks[t.Framework].Name}
			if q.Matches(&r) && access.Can(ctx, access.ViewFramework, visibility.OfTask(*frameworks[t.Framework], t.ID)) {
				hits = append(hits, hit{r.Key, t.Ref})
			}
		}
		return true
	})
	slices.SortFunc(hits, func(a, b hit) int { return a.Compare(&b.Key) })
	records := make([]history.Record, min(len(hits), q.Limit+1))
	for i := range records {
		t, f := v.TaskAt(hits[i].ref), frameworks[hits[i].Framework]
		records[i] = history.Record{Key: hits[i].Key, State: t.Latest, Name: t.Name, Role: t.Role, FrameworkName: f.Name, Owner: f.Principal,
			Executor: t.Executor, Reason: t.Status.Reason, Message: t.Status.Message, Exit: t.Status.Exit,
			Resources: history.Amounts(t.Resources), Labels: t.Labels}
	}
	return records
}
