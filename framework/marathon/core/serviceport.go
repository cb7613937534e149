package core

import (
	"fmt"
	"slices"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/offer"
)

// maxServiceWarnings bounds the warnings that checkServices adds to one answer.
const maxServiceWarnings = 20

// checkServices refuses a request with a service conflict, or warns of it: a cluster without service
// discovery runs such apps well.
func (c *Core) checkServices(h *change) *spec.Error {
	conflicts := c.serviceConflicts(h.draft)
	for _, x := range conflicts[:min(len(conflicts), maxServiceWarnings)] {
		if c.cfg.CheckServices {
			return spec.Invalid(x.path, "%s", x.text)
		}
		h.result.Warnings = append(h.result.Warnings, x.path+": "+x.text+"; this matters only with service discovery")
	}
	return nil
}

type serviceConflict struct{ path, text string }

// serviceConflicts finds new apps whose ID cannot be their DNS name, and service ports that another
// app has. What an app already has stays allowed, and so does a return to an earlier version.
func (c *Core) serviceConflicts(f *draft) (out []serviceConflict) {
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
			out = append(out, serviceConflict{"/id", fmt.Sprintf("is %s: %v", id, err)})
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
			out = append(out, serviceConflict{path, fmt.Sprintf("is %d for %s, must be a service port that no other app has, or 0 for a free one", p.Port, id)})
		}
	}
	return out
}

func servedBy(def *spec.App) []spec.Port {
	if def == nil {
		return nil
	}
	return def.Served()
}
