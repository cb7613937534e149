package serviceapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Kinds lists the kinds whose frameworks the caller may see. A tenant may use others too.
func Kinds(ctx context.Context, masters *client.Client) (names []string, err error) {
	var answer struct {
		Frameworks []struct {
			Name   string
			Labels []resource.Label
		}
	}
	err = masters.Do(ctx, http.MethodGet, "/frameworks", nil, &answer)
	for _, f := range answer.Frameworks {
		if (&offer.Framework{Name: f.Name, Labels: f.Labels}).ServesKind() {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}
