// Package serviceapi finds the REST API of a framework, and sends requests to it. The command and the
// Go clients of Marathon and Chronos share it.
package serviceapi

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/meros-project/meros/master/client"
)

// An Address is where a framework says that its leading instance serves its API.
type Address struct {
	URL string
	// Verified says that the masters vouch for the framework's name. Send a token only then.
	Verified bool
	// Away says that no address is known, because the framework is not connected.
	Away bool `json:"-"`
}

// LookUp finds the connected framework that has exactly a name.
func LookUp(ctx context.Context, masters *client.Client, name string) (found Address, err error) {
	if err = masters.Do(ctx, http.MethodGet, "/access/services/"+name, nil, &found); !errors.Is(err, client.ErrNotFound) {
		return found, err
	}
	frameworks, listErr := masters.Frameworks(ctx)
	for _, f := range frameworks {
		if f.Name == name && f.Connected && f.WebURL != "" {
			return Address{URL: f.WebURL}, nil
		}
		found.Away = found.Away || f.Name == name && !f.Connected && !f.Completed
	}
	if listErr == nil && !found.Away {
		found.Away = listedAsDisconnected(ctx, masters, name)
	}
	return found, cmp.Or(listErr, err)
}

// listedAsDisconnected is for tenants, who see a shared framework only among the problems.
func listedAsDisconnected(ctx context.Context, masters *client.Client, name string) bool {
	var answer struct{ Problems []client.ClusterProblem }
	_ = masters.Do(ctx, http.MethodGet, "/problems", nil, &answer)
	return slices.ContainsFunc(answer.Problems, func(p client.ClusterProblem) bool {
		return p.Code == "framework-disconnected" && p.FrameworkName == name
	})
}
