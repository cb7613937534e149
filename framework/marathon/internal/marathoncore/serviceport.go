package marathoncore

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// maxServiceWarnings bounds the warnings that checkServices adds to one answer.
const maxServiceWarnings = 20

// SpreadPorts makes a Marathon with this framework name pick service ports in a part of the range that
// others are unlikely to use. The lowest tenth is left to the one with the default name.
func (c *Core) SpreadPorts(name string) {
	if name == "" || name == "marathon" {
		return
	}
	size := c.cfg.PortMax - c.cfg.PortMin + 1
	hash := sha256.Sum256([]byte(name))
	c.portOffset = size/10 + int(binary.BigEndian.Uint32(hash[:])%uint32(size-size/5))
}

// checkServices refuses a request with a service conflict, or warns of it: a cluster without
// service discovery runs such apps well.
func (c *Core) checkServices(h *change) *spec.Error {
	conflicts := c.serviceConflicts(h.draft, h.ask.Request.Tenant)
	for _, x := range conflicts[:min(len(conflicts), maxServiceWarnings)] {
		if c.servesNames(h) {
			return spec.Invalid(x.path, "%s", x.text)
		}
		h.result.Warnings = append(h.result.Warnings, x.path+": "+x.text+"; this matters only with service discovery")
	}
	return nil
}

func (c *Core) servesNames(h *change) bool { return c.cfg.CheckServices || h.ask.Request.CheckServices }

type serviceConflict struct{ path, text string }

// serviceConflicts finds new apps whose ID cannot be their DNS name or gives them another app's, and
// service ports that another app has or that a tenant may not take. What an app already has stays
// allowed, and so does a return to an earlier version.
func (c *Core) serviceConflicts(f *draft, t *marathontypes.Tenant) (out []serviceConflict) {
	users := map[int]int{} // the change in the number of uses of each port; looked up
	for _, id := range f.ids() {
		for _, port := range portsOf(c.latest(id).def) {
			users[port]--
		}
		for _, port := range portsOf(f.apps[id].def) {
			users[port]++
		}
	}
	added := map[string]string{} // the new app with each name
	for _, id := range f.ids() {
		def, from := f.apps[id].def, c.latest(id).def
		if def == nil || f.apps[id].configVersion != f.version {
			continue
		}
		if err := servicename.Validate(appid.Reversed(id)); err != nil && from == nil && def.ServesClients() {
			out = append(out, serviceConflict{"/id", fmt.Sprintf("is %s: %v", id, err)})
		}
		if name := appid.Reversed(id); from == nil {
			if other := cmp.Or(c.namesake(f, id), added[name]); other != "" {
				out = append(out, serviceConflict{"/id", fmt.Sprintf("is %s, must not have the same service name as %s: %s.%s", id, other, name, offer.ServiceDomain)})
			}
			added[name] = id
		}
		for i, port := range portsOf(def) {
			must := "a service port that no other app has"
			switch {
			case port == 0 || def.RequirePorts || slices.Contains(portsOf(from), port):
				continue
			case t != nil && port < t.LowestPort:
				must = fmt.Sprintf("at least %d unless service_ports in the policy's admission rules lists it", t.LowestPort)
			case c.totals.ports[port]+users[port] <= 1:
				continue
			}
			path, free := def.ServicePortPath(i), ", or 0 for a free one"
			if def.Pod != nil {
				free = ""
			}
			out = append(out, serviceConflict{path, fmt.Sprintf("is %d for %s, must be %s%s", port, id, must, free)})
		}
	}
	return out
}

// namesake returns another existing app with the same service name, as /db.shop for /shop/db, or "".
// It skips those that f, which may be nil, deletes.
func (c *Core) namesake(f *draft, id string) string {
	for _, other := range c.totals.names[appid.Reversed(id)] {
		if other != id && c.defined(f, other) != nil {
			return other
		}
	}
	return ""
}

func portsOf(def *spec.App) []int {
	if def == nil {
		return nil
	}
	return def.ServicePorts()
}
