package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/offer"
)

// A Service is the tasks that have one name in their discovery info.
type Service struct {
	Name      string           `json:"name"`      // without ".meros"
	Instances int              `json:"instances"` // live ones, available or not; a pod's tasks count as one
	Available int              `json:"available"` // of Instances
	Endpoints []offer.Endpoint `json:"endpoints"` // the available tasks, or else the last ones on unreachable slaves
	// Problems name the service ports that it asks for and another service has.
	Problems []string `json:"problems,omitempty"`
	// Complete is false while a new leader waits for slaves. Their endpoints are missing until then.
	Complete bool `json:"complete"`
	// Unheard has the slaves that became unreachable in the last 10 minutes without reporting to this
	// leader, and so may run instances that it does not know. It is set only if the leader has no
	// Endpoints for the name, and not by Client.Services.
	Unheard []offer.SlaveID `json:"unheard,omitempty"`
}

// Services returns the services that have a task which the caller may view, by name.
func (c *Client) Services(ctx context.Context) ([]Service, error) {
	var answer struct{ Services []Service }
	err := c.Do(ctx, http.MethodGet, "/services", nil, &answer)
	return answer.Services, err
}

// Endpoints returns the instances of a name such as "db.shop" or "db.shop.meros". A name that no task
// has is no error: it has no instances.
func (c *Client) Endpoints(ctx context.Context, name string) (s Service, err error) {
	if err := servicename.Validate(name); err != nil {
		return s, err
	}
	err = c.Do(ctx, http.MethodGet, "/services/"+servicename.Canonical(name), nil, &s)
	return s, err
}

// WatchEndpoints calls handle with the service as it is, and again after each change, until ctx ends,
// handle returns an error or the cluster rejects the request. Changes in quick succession may come
// as one. Once connected, it reconnects for as long as it takes to elect a new leader. While that
// leader waits for slaves, the endpoints from before the failover stay in the list. Those on
// Unheard slaves stay while the service has no others.
func (c *Client) WatchEndpoints(ctx context.Context, name string, handle func(Service) error) error {
	if err := servicename.Validate(name); err != nil {
		return err
	}
	var last *Service
	for {
		var stopped error
		var earlier []offer.Endpoint // that this leader has not confirmed
		if last != nil {
			earlier = slices.Clone(last.Endpoints)
		}
		err := c.Stream(ctx, http.MethodGet, "/services/"+servicename.Canonical(name)+"?follow=true", nil, func(r io.Reader) error {
			for lines := json.NewDecoder(r); stopped == nil; {
				var s Service
				if err := lines.Decode(&s); err != nil {
					return err
				}
				earlier = slices.DeleteFunc(earlier, s.supersedes)
				if s.Endpoints = append(s.Endpoints, earlier...); last == nil || !reflect.DeepEqual(*last, s) {
					kept := s
					kept.Endpoints = slices.Clone(s.Endpoints)
					kept.Unheard = slices.Clone(s.Unheard)
					last, stopped = &kept, handle(s)
				}
			}
			return stopped
		})
		switch {
		case stopped != nil:
			return stopped
		case ctx.Err() != nil:
			return ctx.Err()
		case last == nil, errors.As(err, new(*Error)):
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryPause):
		}
	}
}

// supersedes reports whether the leader knows better than an endpoint from before a failover.
func (s Service) supersedes(old offer.Endpoint) bool {
	if s.Complete {
		return !slices.Contains(s.Unheard, old.Slave)
	}
	return slices.ContainsFunc(s.Endpoints, func(e offer.Endpoint) bool { return e.Slave == old.Slave })
}
