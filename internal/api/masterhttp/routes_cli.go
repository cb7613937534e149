package masterhttp

import (
	"context"

	"github.com/meros-project/meros/internal/api/top"
	"github.com/meros-project/meros/internal/storage/history"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/hold"
)

// CLISource is what the routes for the command line need from the master.
type CLISource struct {
	// Events returns this master's recent decisions, oldest first.
	Events func() []Event
	// Top measures the running tasks that the caller of ctx may see.
	Top func(ctx context.Context, q top.Query) (top.Result, error)
	// History asks the slaves for the ended tasks that the caller of ctx may see.
	History func(ctx context.Context, q history.Query) (history.Result, error)
	// KeptOutput returns a stream of a task whose slave was removed; see history.Archive.Output.
	KeptOutput func(ctx context.Context, task history.Key, stream string) (data []byte, cut bool, err error)
	// Hold reports the hold of a restored cluster.
	Hold func(ctx context.Context) (hold.Report, error)
	// Service returns the connected framework of a name, or the zero Service, and its object.
	Service func(ctx context.Context, name string) (Service, access.Object)
}

func (h *handler) cliRoutes() []route {
	return []route{
		{pattern: "GET /events", action: access.ViewCluster, learnt: fromSlaves, serve: h.leading(h.events)},
		{pattern: "GET /hold", action: access.ViewFramework, serve: h.leading(h.inTurn(h.hold))},
		{pattern: "GET /top", action: access.ViewCluster, learnt: fromSlaves, serve: h.leading(h.top)},
		{pattern: "GET /history", action: access.ViewCluster, learnt: fromSlaves, serve: h.leading(h.history)},
		{pattern: "GET /history/output", action: access.ViewCluster, serve: h.leading(h.keptOutput)},
		{pattern: "GET /access/services/{name}", action: access.UseService, scoped: true, serve: h.leading(h.service)},
		{pattern: "GET /services", action: access.ViewCluster, learnt: fromSlaves, serve: h.view(h.services)},
		{pattern: "GET /services/{name}", action: access.ViewCluster, learnt: fromSlaves, serve: h.leading(h.endpoints)},
		// Source.Operate checks the action that belongs to the verb.
		{pattern: "POST /operate", action: access.ManageSlaves, scoped: true, serve: h.leading(h.operate)},
	}
}
