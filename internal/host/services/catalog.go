package services

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

const (
	// keepGone is how long a name without tasks keeps its virtual IP, which clients may have cached.
	keepGone = 24 * time.Hour
	// keepUnknown is how long a name that was asked for, and does not exist, is followed.
	keepUnknown = time.Minute
	// maxUnknown bounds such names, separately for tasks and for other hosts. It also bounds the
	// rate at which queries make work for the master.
	maxUnknown = 1024
)

// A catalog is the slave's copy of the endpoints. Its exported fields are the stored format.
type catalog struct {
	Version  int                     `json:"version"`
	All      bool                    `json:"all"` // the master sends every name, so a missing one does not exist
	Services map[string]*service     `json:"services"`
	Ports    []message.ServicePort   `json:"ports"`
	Members  map[string][]netip.Addr `json:"members,omitempty"` // replaced, never changed

	subnet netip.Prefix        // zero if names get no virtual IPs
	parts  []*message.Services // of a message whose last part has not come
}

// A service is one name in a catalog. Endpoints is replaced, never changed.
type service struct {
	IP        netip.Addr       `json:"ip,omitzero"` // zero if the name has never had a task, or the subnet is full
	Endpoints []offer.Endpoint `json:"endpoints,omitempty"`
	Exists    bool             `json:"exists,omitempty"`   // a task has this name
	Answered  bool             `json:"answered,omitempty"` // a master has said so, or that none has
	Used      bool             `json:"used,omitempty"`     // a client has asked for it, so it is followed
	Idle      time.Time        `json:"idle,omitzero"`      // since when it does not exist

	outside bool // it was first asked for by another host
	parent  bool // a master has said that a task has a name below it
	// unconfirmed means that Endpoints are those on unheard slaves; see message.Services.
	unconfirmed bool
	// unavailable has the live instances that Endpoints lacks. It is replaced, never changed.
	unavailable []offer.Endpoint
}

const catalogVersion = 1

func newCatalog(subnet netip.Prefix) *catalog {
	return &catalog{Version: catalogVersion, Services: map[string]*service{}, subnet: subnet}
}

// update takes a message from the master, and reports whether it was the last of its parts.
func (c *catalog) update(m *message.Services, now time.Time) bool {
	if c.parts = append(c.parts, m); m.More {
		return false
	}
	for _, m := range c.parts {
		if m.Reset || m.All {
			c.All = m.All
		}
		if m.Reset {
			c.reset(m)
		}
		for _, u := range m.Updates {
			c.updateService(u)
		}
	}
	for _, m := range c.parts { // last, because the updates decide which names are unconfirmed
		if m.Reset && !m.KeepPorts {
			c.Ports = slices.DeleteFunc(slices.Clone(c.Ports), func(p message.ServicePort) bool { return !c.isUnconfirmed(p.Name) })
		}
		c.updatePorts(m.Ports)
	}
	c.parts = nil
	for _, s := range c.Services {
		if s.Exists {
			s.Idle = time.Time{}
		} else if s.Idle.IsZero() {
			s.Idle = now
		}
	}
	c.assignIPs()
	return true
}

// reset drops all endpoints but those on unheard slaves.
func (c *catalog) reset(m *message.Services) {
	heard := func(e offer.Endpoint) bool { return !slices.Contains(m.Unheard, e.Slave) }
	for name, s := range c.Services {
		s.Endpoints = slices.DeleteFunc(slices.Clone(s.Endpoints), heard)
		s.unavailable, s.parent = nil, false
		s.unconfirmed = len(s.Endpoints) > 0
		s.Exists = s.unconfirmed
		if !c.All && !s.Used {
			delete(c.Services, name)
		}
	}
}

func (c *catalog) isUnconfirmed(name string) bool {
	s := c.Services[name]
	return s != nil && s.unconfirmed
}

func (c *catalog) updateService(u message.ServiceUpdate) {
	s := c.Services[u.Name]
	if s == nil {
		if !c.All || servicename.Validate(u.Name) != nil { // not followed any more
			return
		}
		s = &service{}
		c.Services[u.Name] = s
	}
	if u.Replace {
		s.unavailable = nil
	}
	adds := slices.ContainsFunc(u.Changes, func(ch message.EndpointChange) bool { return !ch.Remove })
	if s.unconfirmed && adds || !s.unconfirmed && u.Replace {
		s.Endpoints, s.unconfirmed = nil, false
	}
	s.Endpoints = changeEndpoints(s.Endpoints, u.Changes)
	s.unavailable = changeEndpoints(s.unavailable, changesOfUnavailable(u.Changes))
	s.Exists, s.Answered, s.parent = u.Exists || len(s.Endpoints) > 0, true, u.Parent
}

// changesOfUnavailable returns what changes of a name's endpoints mean for its unavailable instances.
func changesOfUnavailable(changes []message.EndpointChange) []message.EndpointChange {
	changes = slices.Clone(changes)
	for i, ch := range changes {
		unavailable := ch.Remove && ch.Endpoint.IP != ""
		changes[i].Remove = !unavailable
	}
	return changes
}

type endpointKey struct {
	framework offer.FrameworkID
	task      offer.TaskID
}

func keyOf(e offer.Endpoint) endpointKey { return endpointKey{e.Framework, e.Task} }

func endpointsByKey(list []offer.Endpoint) map[endpointKey]offer.Endpoint {
	endpoints := make(map[endpointKey]offer.Endpoint, len(list))
	for _, e := range list {
		endpoints[keyOf(e)] = e
	}
	return endpoints
}

// changeEndpoints returns a new, sorted list.
func changeEndpoints(list []offer.Endpoint, changes []message.EndpointChange) []offer.Endpoint {
	endpoints := endpointsByKey(list)
	for _, ch := range changes {
		if ch.Remove {
			delete(endpoints, keyOf(ch.Endpoint))
		} else {
			endpoints[keyOf(ch.Endpoint)] = ch.Endpoint
		}
	}
	return slices.SortedFunc(maps.Values(endpoints), func(a, b offer.Endpoint) int {
		return cmp.Or(cmp.Compare(a.Framework, b.Framework), cmp.Compare(a.Task, b.Task))
	})
}

// isParent reports whether a name below this one resolves.
func (c *catalog) isParent(name string) bool {
	if s := c.Services[name]; s != nil && s.parent && !c.All { // a slave that gets all names is not told of changes
		return true
	}
	suffix := "." + name
	for other, s := range c.Services {
		if strings.HasSuffix(other, suffix) && (s.Exists || s.IP.IsValid()) {
			return true
		}
	}
	return false
}

func (c *catalog) updatePorts(changes []message.ServicePort) {
	if len(changes) == 0 {
		return
	}
	holders := map[port]message.ServicePort{}
	for _, p := range slices.Concat(c.Ports, changes) {
		if holders[port{p.Port, p.UDP}] = p; p.Name == "" {
			delete(holders, port{p.Port, p.UDP})
		}
	}
	c.Ports = slices.SortedFunc(maps.Values(holders), func(a, b message.ServicePort) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(protocol(a.UDP), protocol(b.UDP)))
	})
}

// assignIPs gives a virtual IP to each name that exists and has none. The address follows from the
// name unless that one is taken, so it is mostly the same after the copy was lost.
func (c *catalog) assignIPs() {
	var lacking []string
	for name, s := range c.Services {
		if s.Exists && !s.IP.IsValid() {
			lacking = append(lacking, name)
		}
	}
	if len(lacking) == 0 || !c.subnet.IsValid() {
		return
	}
	holders := map[netip.Addr]*service{}
	for _, s := range c.Services {
		holders[s.IP] = s
	}
	slices.Sort(lacking)
	first := binary.BigEndian.Uint32(c.subnet.Addr().AsSlice()) + 2 // after the network and the resolver
	size := uint32(1)<<(32-c.subnet.Bits()) - 3
	for _, name := range lacking {
		h := fnv.New32a()
		h.Write([]byte(name))
		var found netip.Addr
		for i := range size {
			ip := netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, first+(h.Sum32()%size+i)%size)))
			if holder := holders[ip]; holder == nil {
				found = ip
				break
			} else if !holder.Exists && (!found.IsValid() || holder.Idle.Before(holders[found].Idle)) {
				found = ip // a full subnet reuses the address of the name that went first
			}
		}
		if !found.IsValid() {
			return
		}
		if old := holders[found]; old != nil {
			old.IP = netip.Addr{}
		}
		c.Services[name].IP, holders[found] = found, c.Services[name]
	}
}

// use marks a name as used. It reports whether the master must be asked for it, and false for ok if
// too many names are followed.
func (c *catalog) use(name string, outside bool, now time.Time) (follow, ok bool) {
	if s := c.Services[name]; s != nil {
		// Also while all names are sent: the next leader may already send only the followed ones.
		follow, s.Used = !s.Used, true
		return follow, true
	}
	if c.All {
		return false, true
	}
	unknown := 0
	for _, s := range c.Services {
		if !s.Exists && !s.IP.IsValid() && s.outside == outside {
			unknown++
		}
	}
	if unknown >= maxUnknown || len(c.Services) >= message.MaxFollowed {
		return false, false
	}
	c.Services[name] = &service{Used: true, Idle: now, outside: outside}
	return true, true
}

func (c *catalog) followed() (names []string) {
	for name, s := range c.Services {
		if s.Used && len(names) < message.MaxFollowed {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// expire drops the names that have had no task for long, and returns them.
func (c *catalog) expire(now time.Time) (dropped []string) {
	for name, s := range c.Services {
		if idle := now.Sub(s.Idle); !s.Exists && (idle >= keepGone || !s.IP.IsValid() && idle >= keepUnknown) {
			delete(c.Services, name)
			dropped = append(dropped, name)
		}
	}
	slices.Sort(dropped)
	return dropped
}

// snapshot returns a copy that later changes do not touch.
func (c *catalog) snapshot() *catalog {
	out := &catalog{Version: c.Version, All: c.All, Services: make(map[string]*service, len(c.Services)), Ports: c.Ports, Members: c.Members, subnet: c.subnet}
	for name, s := range c.Services {
		own := *s
		out.Services[name] = &own
	}
	return out
}

// A port is a TCP or UDP port.
type port struct {
	number uint16
	udp    bool
}

func protocol(udp bool) string {
	if udp {
		return "udp"
	}
	return "tcp"
}
