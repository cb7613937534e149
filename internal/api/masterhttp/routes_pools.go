package masterhttp

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/meros-project/meros/internal/base/jsonquoted"
	"github.com/meros-project/meros/internal/base/textfile/bom"
	"github.com/meros-project/meros/internal/core/poolcore"
	"github.com/meros-project/meros/internal/proto/mesosjson"
	"github.com/meros-project/meros/master/pool"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// PoolSource is what the routes for pools need from the master.
type PoolSource interface {
	Pools(ctx context.Context) ([]pool.Status, error)
	SetPool(ctx context.Context, p pool.Pool) error
	PlanPool(ctx context.Context, p pool.Pool) (pool.Plan, error)
	DeletePool(ctx context.Context, name string, how pool.Removal) error
	Prospects(ctx context.Context, role string) ([]poolcore.Prospect, error)
}

// Whoever sets a pool spends money and admits slaves, so even reading is for admins. The types
// show only what /slaves will show of their machines.
func (h *handler) poolRoutes() []route {
	return []route{
		{pattern: "GET /pools", action: access.ManageMasters, serve: h.leading(h.listPools)},
		{pattern: "GET /pool-types", action: access.ViewCluster, serve: h.leading(h.listPoolTypes)},
		{pattern: "PUT /pools/{name}", action: access.ManageMasters, body: 2 * pool.MaxBytes, serve: h.leading(h.setPool)},
		{pattern: "POST /pools/{name}/plan", action: access.ManageMasters, body: 2 * pool.MaxBytes, serve: h.leading(h.planPool)},
		{pattern: "DELETE /pools/{name}", action: access.ManageMasters, serve: h.leading(h.deletePool)},
	}
}

func (h *handler) listPools(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	pools, err := h.s.Pools.Pools(ctx)
	answerPKI(w, map[string]any{"pools": pools}, err)
}

// listPoolTypes lets clients size a job for slaves that do not exist yet.
func (h *handler) listPoolTypes(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	prospects, err := h.s.Pools.Prospects(ctx, r.URL.Query().Get("role"))
	types := []map[string]any{}
	for _, p := range prospects {
		types = append(types, map[string]any{"name": p.Slave.Hostname, "count": p.Count, "max": p.Max,
			"resources": mesosjson.Amounts(p.Slave.Resources), "attributes": mesosjson.Attributes(p.Slave.Attributes),
			"region": p.Slave.Domain.Region, "zone": p.Slave.Domain.Zone})
	}
	answerPKI(w, map[string]any{"types": types}, err)
}

func readPool(w http.ResponseWriter, r *http.Request) (p pool.Pool, ok bool) {
	body, err := io.ReadAll(r.Body)
	if err == nil {
		body = bom.Trim(body)
		err = json.Unmarshal(jsonquoted.Unquote[pool.Pool](body), &p)
	}
	if name := r.PathValue("name"); p.Name == "" {
		p.Name = name
	} else if err == nil && p.Name != name {
		err = fmt.Errorf("name %.40q: differs from the path (allowed: %.40q)", p.Name, name)
	}
	if err != nil {
		fail(w, http.StatusBadRequest, offer.Refuse(offer.ReasonMalformed, err.Error()))
	}
	return p, err == nil
}

func (h *handler) setPool(w http.ResponseWriter, r *http.Request) {
	if p, ok := readPool(w, r); ok {
		ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
		defer cancel()
		answerPKI(w, struct{}{}, h.s.Pools.SetPool(ctx, p))
	}
}

func (h *handler) planPool(w http.ResponseWriter, r *http.Request) {
	if p, ok := readPool(w, r); ok {
		ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
		defer cancel()
		plan, err := h.s.Pools.PlanPool(ctx, p)
		answerPKI(w, plan, err)
	}
}

func (h *handler) deletePool(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), changeTimeout)
	defer cancel()
	answerPKI(w, struct{}{}, h.s.Pools.DeletePool(ctx, r.PathValue("name"), pool.Removal(r.URL.Query().Get("machines"))))
}
