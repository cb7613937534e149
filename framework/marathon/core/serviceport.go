package core

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// checkServices refuses a new app whose ID cannot be its DNS name, and a service port that another
// app has. What an app already has stays allowed, and so does a return to an earlier version.
func (c *Core) checkServices(f *draft) *spec.Error {
	users := map[int]int{} // the change in the number of uses of each port; looked up
	for _, id := range f.ids() {
		for _, p := range servedBy(c.latest(id).def) {
			users[p.Port]--
		}
		for _, p := range servedBy(f.apps[id].def) {
			users[p.Port]++
		}
	}
	for _, id := range f.ids() {
		def, from := f.apps[id].def, c.latest(id).def
		if def == nil || def.Pod != nil || f.apps[id].since != f.version {
			continue
		}
		if err := offer.ValidateServiceName(spec.Reversed(id)); err != nil && from == nil && def.ServesClients() {
			return spec.Invalid("/id", "is %s: %v", id, err)
		}
		for i, p := range def.Served() {
			same := func(other spec.Port) bool { return other.Port == p.Port }
			if c.totals.ports[p.Port]+users[p.Port] <= 1 || def.RequirePorts || slices.ContainsFunc(servedBy(from), same) {
				continue
			}
			path := fmt.Sprintf("/portDefinitions/%d/port", i)
			if def.PortDefinitions == nil {
				path = fmt.Sprintf("/container/portMappings/%d/servicePort", i)
			}
			return spec.Invalid(path, "is %d for %s, must be a service port that no other app has, or 0 for a free one", p.Port, id)
		}
	}
	return nil
}

func servedBy(def *spec.App) []spec.Port {
	if def == nil {
		return nil
	}
	return def.Served()
}
