package marathoncore

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/core/appid"
)

// totals summarize the latest versions of all apps, so that a request need not visit each app.
type totals struct {
	apps, instances int
	ports           map[int]int          // how many apps have each service port
	names           map[string][]string  // the IDs of the apps with each service name
	taken           [1 << 16 / 64]uint64 // a bit for each key of ports
	deletedApps     ordered.Set[string]  // whose versions are still kept
	deletedGroups   ordered.Set[string]
}

// index updates the totals after an app's latest version has changed.
func (c *Core) index(a *app) {
	c.totals.add(a.indexed, -1)
	a.indexed = a.latest().def
	c.totals.add(a.indexed, 1)
	if a.indexed == nil {
		c.totals.deletedApps.Insert(a.id)
	} else {
		c.totals.deletedApps.Delete(a.id)
	}
}

func (t *totals) add(def *spec.App, sign int) {
	if def == nil {
		return
	}
	t.apps += sign
	name := appid.Reversed(def.ID)
	if sign > 0 {
		t.names[name] = append(t.names[name], def.ID)
	} else if t.names[name] = slices.DeleteFunc(t.names[name], func(id string) bool { return id == def.ID }); len(t.names[name]) == 0 {
		delete(t.names, name)
	}
	t.instances += sign * def.Instances
	for _, port := range def.ServicePorts() {
		if port <= 0 || port >= 1<<16 {
			continue
		}
		t.ports[port] += sign
		t.taken[port/64] |= 1 << (port % 64)
		if t.ports[port] == 0 {
			delete(t.ports, port)
			t.taken[port/64] &^= 1 << (port % 64)
		}
	}
}

// freePort returns the lowest service port, at least from, that no app has; 65536 if there is none.
func (t *totals) freePort(from int) int {
	for ; from < 1<<16; from = (from | 63) + 1 {
		if free := ^t.taken[from/64] >> (from % 64); free != 0 {
			return from + bits.TrailingZeros64(free)
		}
	}
	return 1 << 16
}

// totalsAfter returns how many apps and instances there will be once a draft is applied.
func (c *Core) totalsAfter(f *draft) (apps, instances int) {
	apps, instances = c.totals.apps, c.totals.instances
	for id, v := range f.apps { // map order does not affect the sums
		if from := c.latest(id).def; from != nil {
			apps, instances = apps-1, instances-from.Instances
		}
		if v.def != nil {
			apps, instances = apps+1, instances+v.def.Instances
		}
	}
	return apps, instances
}

// Size returns the number of apps plus the number of instances that they ask for.
func (c *Core) Size() int { return c.totals.apps + c.totals.instances }

// within calls do, in order, for the entries whose id is group or lies in it.
func within[T any](m ordered.Map[string, T], group string, do func(id string, value T)) {
	if value, ok := m.Get(group); ok && group != "/" {
		do(group, value)
	}
	prefix := strings.TrimSuffix(group, "/") + "/"
	m.Ascend(prefix, func(id string, value T) bool {
		if !strings.HasPrefix(id, prefix) {
			return false
		}
		do(id, value)
		return true
	})
}
