package pooltest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/pool"
)

type tagged struct {
	pool.Machine
	scope string
}

// cloud is a provider with at most one fault.
type cloud struct {
	fault    string
	mu       sync.Mutex
	machines []tagged
	made     int
}

func (c *cloud) tag(s pool.Scope) string {
	switch c.fault {
	case "ignores the pool":
		s.Pool = ""
	case "ignores the cluster":
		s.Cluster = ""
	}
	return string(s.Cluster) + "/" + s.Pool
}

func (c *cloud) List(_ context.Context, s pool.Scope) (list []pool.Machine, _ error) {
	for _, m := range c.machines {
		if m.scope == c.tag(s) {
			list = append(list, m.Machine)
		}
	}
	return list, nil
}

func (c *cloud) Create(_ context.Context, r pool.Request) (pool.Machine, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.machines, func(m tagged) bool { return m.Key == r.Key })
	if i < 0 || strings.HasPrefix(c.fault, "makes another") {
		c.made++
		c.machines = append(c.machines, tagged{pool.Machine{Key: r.Key, ID: fmt.Sprint(c.made)}, c.tag(r.Scope)})
	}
	if i < 0 || c.fault == "makes another" {
		i = len(c.machines) - 1
	}
	return c.machines[i].Machine, nil
}

func (c *cloud) Delete(_ context.Context, s pool.Scope, target pool.Machine) error {
	before := len(c.machines)
	c.machines = slices.DeleteFunc(c.machines, func(m tagged) bool {
		switch c.fault {
		case "needs the ID":
			return m.ID == target.ID
		case "deletes by prefix":
			return m.scope == c.tag(s) && strings.HasPrefix(m.Key, target.Key)
		case "deletes in any cluster":
			return m.Key == target.Key
		}
		return m.scope == c.tag(s) && m.Key == target.Key
	})
	if c.fault == "fails on an unknown machine" && len(c.machines) == before {
		return errors.New("not found")
	}
	return nil
}

func TestCheck_FindsEachFault(t *testing.T) {
	for fault, want := range map[string]string{"": "", "makes another": "again", "makes another in silence": "after Create:",
		"ignores the pool": "another pool", "ignores the cluster": "another cluster", "needs the ID": "Delete by key",
		"deletes by prefix": "Delete by key", "deletes in any cluster": "Delete by key", "fails on an unknown machine": "not found"} {
		synctest.Test(t, func(t *testing.T) {
			c := &cloud{fault: fault}
			err := check(t.Context(), func() pool.Provider { return c }, pool.Request{Scope: pool.Scope{Cluster: "c", Pool: "p"}}, listDelay)
			if fault == "" {
				require.NoError(t, err)
				require.Empty(t, c.machines)
			} else {
				require.ErrorContains(t, err, want, fault)
			}
		})
	}
}
