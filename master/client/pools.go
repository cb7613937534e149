package client

import (
	"context"
	"net/http"
	"net/url"

	"github.com/meros-project/meros/master/pool"
)

// Pools describes the pools and their machines, by name. Like the other calls about pools, it is for
// admins.
func (c *Client) Pools(ctx context.Context) ([]pool.Status, error) {
	var answer struct{ Pools []pool.Status }
	err := c.Do(ctx, http.MethodGet, "/pools", nil, &answer)
	return answer.Pools, err
}

// SetPool adds a pool, or replaces the one of its name. That ends a pause, and forgets learnt sizes.
func (c *Client) SetPool(ctx context.Context, p pool.Pool) error {
	if err := p.Validate(); err != nil {
		return err
	}
	return c.Do(ctx, http.MethodPut, "/pools/"+p.Name, p, nil)
}

// PlanPool says what SetPool would lead to for the present queue (a dry run). It changes nothing.
func (c *Client) PlanPool(ctx context.Context, p pool.Pool) (pool.Plan, error) {
	var plan pool.Plan
	if err := p.Validate(); err != nil {
		return plan, err
	}
	err := c.Do(ctx, http.MethodPost, "/pools/"+p.Name+"/plan", p, &plan)
	return plan, err
}

// DeletePool deletes a pool. With pool.Drain it returns before the machines have gone.
func (c *Client) DeletePool(ctx context.Context, name string, how pool.Removal) error {
	return c.Do(ctx, http.MethodDelete, "/pools/"+url.PathEscape(name)+"?machines="+url.QueryEscape(string(how)), nil, nil)
}
