package jobclient

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/meros-project/meros/master/client"
)

// StateOnDemand is the state of a slave that does not exist, but that a pool would add.
const StateOnDemand = "on demand"

// Nodes lists the slaves that a job of a role may get: those that are not gone, and then those that
// pools would add for it. An empty role stands for any.
func Nodes(ctx context.Context, c *client.Client, role string) ([]client.Slave, error) {
	slaves, err := c.Slaves(ctx)
	if err != nil {
		return nil, err
	}
	slaves = slices.DeleteFunc(slaves, func(s client.Slave) bool { return s.State == "gone" })
	var answer struct {
		Types []struct {
			client.Slave
			Name  string
			Count int
		}
	}
	err = c.Do(ctx, http.MethodGet, "/pool-types?role="+url.QueryEscape(role), nil, &answer)
	if err != nil && !errors.Is(err, client.ErrNotFound) { // an older master lacks the route
		return nil, err
	}
	for _, t := range answer.Types {
		t.State = StateOnDemand
		for n := range t.Count {
			t.Hostname = fmt.Sprintf("%s-%d", t.Name, n+1)
			slaves = append(slaves, t.Slave)
		}
	}
	return slaves, nil
}
