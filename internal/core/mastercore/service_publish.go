package mastercore

import (
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/internal/base/servicename"
	"github.com/meros-project/meros/internal/core/message"
)

const (
	// maxFullCopies is the largest cluster whose slaves all receive every name, so that they can
	// answer for any name while no master leads. In a larger one a slave receives the names it uses.
	maxFullCopies = 100
	// publishWork bounds the messages and endpoints that one step sends.
	publishWork = 10_000
	// servicesPartBytes is the estimated size at which a Services message is cut.
	servicesPartBytes = 256 << 10
	// maxEnded bounds the ended tasks that are remembered for one name until all slaves are back.
	maxEnded = 1000
	// broadcastPausePerSlave batches the changes that go to every slave of a large cluster, so that
	// they do not take the leader's whole time: two broadcasts a second with 10,000 slaves.
	broadcastPausePerSlave = 50 * time.Microsecond
)

// nextBroadcast returns when a broadcast that begins now may be followed by another.
func (c *Core) nextBroadcast() moment {
	if c.counts.admitted <= maxFullCopies {
		return c.tick
	}
	return c.in(time.Duration(c.counts.admitted) * broadcastPausePerSlave)
}

// publisher sends changes of the directory to the slaves that follow them. Changes wait for the
// next Tick, so that those of one batch of events share a message.
type publisher struct {
	followers ordered.Map[ConnID, *follower]
	ofAll     ordered.Set[ConnID]
	ofName    map[string]ordered.Set[ConnID]

	changes     ordered.Map[string, []message.EndpointChange]
	portChanges []message.ServicePort
	portsAt     moment // the earliest at which those are sent
	needCopy    ordered.Set[ConnID]
	allPorts    *portList // nil after a change

	// rebuilt is set once every slave has re-registered or was given up. Until then the directory
	// has gaps, and slaves keep the endpoints that this leader does not mention.
	rebuilt bool
	ended   ordered.Map[string, []message.EndpointChange] // tasks that have ended before that, by name
}

func newPublisher() publisher {
	return publisher{
		followers: ordered.NewMap[ConnID, *follower](),
		ofAll:     ordered.NewSet[ConnID](),
		changes:   ordered.NewMap[string, []message.EndpointChange](),
		needCopy:  ordered.NewSet[ConnID](),
		ended:     ordered.NewMap[string, []message.EndpointChange](),
	}
}

type follower struct {
	names ordered.Set[string]
	all   bool
	ports uint64 // the digest of the service ports that it had when it began; zero if none, or unknown

	lookups bool // see message.FollowServices; it is sent no service ports
}

// A portList is every service port with its holder. Messages share it.
type portList struct {
	ports  []message.ServicePort
	digest uint64
}

func (sv *services) listPorts() *portList {
	if sv.allPorts == nil {
		l := &portList{}
		sv.ports.Scan(func(key portKey, claims []portClaim) bool {
			if claims[0].instances > 0 { // else its holder is not back, and its access is unknown
				l.ports = append(l.ports, key.givenTo(claims))
			}
			return true
		})
		l.digest = message.DigestOfPorts(l.ports)
		sv.allPorts = l
	}
	return sv.allPorts
}

func (c *Core) publishChange(name string, ch message.EndpointChange) {
	p := &c.services.publisher
	if p.ofAll.Len() == 0 && p.ofName[name] == nil {
		return
	}
	changes, _ := p.changes.Get(name)
	if n := len(changes) - 1; n >= 0 && changes[n].Endpoint.Task == ch.Endpoint.Task && changes[n].Endpoint.Framework == ch.Endpoint.Framework {
		changes = changes[:n] // superseded
	}
	p.changes.Set(name, append(changes, ch))
}

func (c *Core) publishEnd(l *listing) {
	p := &c.services.publisher
	if ended, _ := p.ended.Get(l.name); c.rebuilding() && len(ended) < maxEnded {
		p.ended.Set(l.name, append(ended, l.removal()))
	}
	c.publishChange(l.name, l.removal())
}

// publishPort announces a service port to every follower. The claims that a new leader rediscovers
// are not announced one by one: the slaves have them, and get a full copy afterwards.
func (c *Core) publishPort(port message.ServicePort) {
	c.services.allPorts = nil
	if p := &c.services.publisher; p.followers.Len() > 0 && (!c.rebuilding() || p.followers.Len() == p.ofAll.Len()) {
		p.portChanges = append(p.portChanges, port)
	}
}

func (c *Core) rebuilding() bool { return !c.services.rebuilt && c.counts.recovering > 0 }

// checkRebuilt is called when a slave's state changes. When no slave is awaited any more, every
// follower gets a full copy. That waits for the next Tick, when the last slave's tasks are listed.
func (c *Core) checkRebuilt() {
	p := &c.services.publisher
	if p.rebuilt || c.counts.recovering > 0 {
		return
	}
	p.rebuilt = true
	p.ended.Clear()
	c.sendFullCopies()
}

func (c *Core) sendFullCopies() {
	p := &c.services.publisher
	p.followers.Scan(func(id ConnID, _ *follower) bool {
		p.needCopy.Insert(id)
		return true
	})
}

func (c *Core) followServices(id ConnID, m *message.FollowServices) {
	p := &c.services.publisher
	if m.Begin || m.Lookups {
		c.dropFollower(id)
		f := &follower{names: ordered.NewSet[string](), all: c.counts.admitted <= maxFullCopies, ports: m.HeldPorts, lookups: m.Lookups}
		p.followers.Set(id, f)
		if f.all {
			p.ofAll.Insert(id)
		}
		p.needCopy.Insert(id)
	}
	if m.Begin && !m.Lookups {
		c.counts.follows++
		if c.counts.follows == 1 {
			for n, f := range c.frameworks.all() {
				if f.conn != 0 {
					c.announceNames(c.frameworks.mut(n))
				}
			}
		}
	}
	f, ok := p.followers.Get(id)
	if !ok || f.all {
		return
	}
	for _, name := range m.Unfollow {
		f.names.Delete(name)
		p.unfollow(id, name)
	}
	var answers []message.ServiceUpdate
	for _, name := range m.Follow {
		if f.names.Contains(name) || f.names.Len() >= message.MaxFollowed || servicename.Validate(name) != nil {
			continue
		}
		name = strings.Clone(name)
		f.names.Insert(name)
		if p.ofName == nil {
			p.ofName = map[string]ordered.Set[ConnID]{}
		}
		if p.ofName[name] == nil {
			p.ofName[name] = ordered.NewSet[ConnID]()
		}
		p.ofName[name].Insert(id)
		if !p.needCopy.Contains(id) {
			answers = append(answers, c.copyOf(name))
		}
	}
	if len(answers) > 0 {
		c.sendParts(id, splitServices(message.Services{Updates: answers}))
	}
}

// announceNames tells a connected framework that slaves serve names, if they do.
func (c *Core) announceNames(f *framework) {
	if c.counts.follows > 0 {
		c.sendToFramework(f, &message.Heartbeat{ServesNames: true})
	}
}

func (p *publisher) unfollow(id ConnID, name string) {
	if set := p.ofName[name]; set != nil {
		set.Delete(id)
		if set.Len() == 0 {
			delete(p.ofName, name)
		}
	}
}

func (c *Core) dropFollower(id ConnID) {
	p := &c.services.publisher
	f, ok := p.followers.Delete(id)
	if !ok {
		return
	}
	p.ofAll.Delete(id)
	p.needCopy.Delete(id)
	f.names.Scan(func(name string) bool {
		p.unfollow(id, name)
		return true
	})
}

// copyOf returns all that this leader knows about a name.
func (c *Core) copyOf(name string) message.ServiceUpdate {
	ended, _ := c.services.ended.Get(name)
	u := message.ServiceUpdate{Name: name, Replace: !c.rebuilding(), Changes: slices.Clone(ended), Parent: c.services.below[name] > 0}
	for l := range listings(c.services.byName, name) {
		u.Exists = true
		if ch := l.change(); ch.Endpoint.IP != "" || !u.Replace {
			u.Changes = append(u.Changes, ch)
		}
	}
	return u
}

// fullCopy returns all that a follower is to have.
func (c *Core) fullCopy(f *follower) message.Services {
	m := message.Services{Reset: !c.rebuilding(), All: f.all}
	if m.Reset {
		m.Unheard = c.services.unheard
	}
	names := f.names.Keys()
	if f.all {
		for l := range listings(c.services.byName, "") {
			names = append(names, l.name)
		}
		names = append(names, c.services.ended.Keys()...)
		slices.Sort(names)
	}
	for _, name := range slices.Compact(names) {
		m.Updates = append(m.Updates, c.copyOf(name))
	}
	// In a large cluster, a slave that has service ports waits for the copy after the rebuild. That
	// leaves them out if they are right.
	hasPorts := !f.all && f.ports != 0
	switch {
	case f.lookups:
	case hasPorts && c.rebuilding():
	case hasPorts && f.ports == c.services.listPorts().digest:
		m.KeepPorts = true
	default:
		m.Ports = c.services.listPorts().ports
	}
	return m
}

// splitServices cuts a message into parts that fit a frame.
func splitServices(whole message.Services) []*message.Services {
	part := &message.Services{Reset: whole.Reset, All: whole.All, KeepPorts: whole.KeepPorts, Ports: whole.Ports, Unheard: whole.Unheard}
	parts, size := []*message.Services{part}, 0
	for _, u := range whole.Updates {
		first := 0
		for i := range u.Changes {
			if size >= servicesPartBytes {
				part.Updates = append(part.Updates, message.ServiceUpdate{Name: u.Name, Exists: u.Exists, Replace: u.Replace, Changes: u.Changes[first:i]})
				part.More = true
				part, size, first, u.Replace = &message.Services{}, 0, i, false
				parts = append(parts, part)
			}
			e := &u.Changes[i].Endpoint
			size += 96 + len(e.Task)
			for _, p := range e.Ports {
				size += 16 + len(p.Name)
			}
		}
		u.Changes = u.Changes[first:]
		part.Updates = append(part.Updates, u)
		size += 16 + len(u.Name)
	}
	return parts
}

func (c *Core) sendParts(to ConnID, parts []*message.Services) {
	for _, m := range parts {
		c.send(to, m)
	}
}

func (p *publisher) pending() bool {
	return p.changes.Len() > 0 || p.needCopy.Len() > 0
}

// portsDue returns when the changes of service ports are sent, or zero if there are none.
func (p *publisher) portsDue() moment {
	if len(p.portChanges) == 0 {
		return 0
	}
	return max(p.portsAt, 1)
}

// publishServices sends a bounded part of what is pending.
func (c *Core) publishServices() {
	p := &c.services.publisher
	portsDue := len(p.portChanges) > 0 && p.portsAt <= c.tick
	if !p.pending() && !portsDue {
		return
	}
	work := 0
	broadcast := func(parts []*message.Services) func(ConnID) bool {
		return func(id ConnID) bool {
			c.sendParts(id, parts)
			work += len(parts)
			return true
		}
	}
	for work < publishWork && p.changes.Len() > 0 {
		name, changes, _ := p.changes.PopMin()
		u := message.ServiceUpdate{Name: name, Changes: changes, Parent: c.services.below[name] > 0}
		for range listings(c.services.byName, name) {
			u.Exists = true
			break
		}
		send := broadcast(splitServices(message.Services{Updates: []message.ServiceUpdate{u}}))
		p.ofAll.Scan(send)
		if set := p.ofName[name]; set != nil {
			set.Scan(send)
		}
	}
	if portsDue {
		send := broadcast([]*message.Services{{Ports: p.portChanges}})
		p.followers.Scan(func(id ConnID, f *follower) bool { return f.lookups || send(id) })
		p.portChanges, p.portsAt = nil, c.nextBroadcast()
	}
	for work < publishWork && p.needCopy.Len() > 0 {
		id, _ := p.needCopy.PopMin()
		f, _ := p.followers.Get(id)
		m := c.fullCopy(f)
		c.sendParts(id, splitServices(m))
		work += 1 + len(m.Ports)
		for i := range m.Updates {
			work += 1 + len(m.Updates[i].Changes)
		}
	}
}
