package allocator

import (
	"cmp"
	"slices"
	"strings"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// framework is the state of one framework. If known is false, it exists only because it holds
// resources, for example on a slave that re-registered before it.
type framework struct {
	id            offer.FrameworkID
	seq           uint64           // order of arrival
	info          *offer.Framework // kept for Config.Order only
	known         bool
	active        bool
	caps          offer.Capabilities
	allowedTraits traits    // the traits that its capabilities allow in offers
	clients       []*client // by the name of the role

	outstanding int  // unanswered allotments; counted only if MaxOutstanding is set
	throttled   bool // it was skipped because of MaxOutstanding
}

// client is a framework in a role. It exists while the framework subscribes to the role or holds
// something in it.
type client struct {
	handle          int32
	framework       *framework
	role            *role
	subscribed      bool
	suppressed      bool
	enabled         bool        // is in its role's order
	dirty           bool        // in Hierarchical.dirtyClients
	retry           bool        // in Hierarchical.retryClients
	candidate       bool        // in run.candidates
	tried           logPosition // while disabled, how far it was tried; changes == never means that every slave is retried
	min             []minSet
	ownMin          []resource.Quantities // the source of min; nil for the default
	needs           []minSet
	wants           []resource.Quantities // the source of needs
	requestedScarce uint64                // bit set over Hierarchical.scarce
	constraint      *constraint           // nil for none

	held     vec
	kept     vec      // the part of held that is kept room; see SetKept
	count    uint64   // allotments ever made
	place    rank     // its stored rank in role.clients
	holdings int      // slaves on which it holds something
	filters  int32    // head of its filter list, or none
	waiting  *waiting // nil without demands
}

func (a *Hierarchical) framework(id offer.FrameworkID) *framework {
	f := a.frameworks[id]
	if f == nil {
		f = &framework{id: id}
		a.frameworks[id] = f
	}
	return f
}

func (f *framework) client(role string) *client {
	i, ok := slices.BinarySearchFunc(f.clients, role, func(c *client, role string) int { return strings.Compare(c.role.name, role) })
	if !ok {
		return nil
	}
	return f.clients[i]
}

func (a *Hierarchical) findClient(id offer.FrameworkID, role string) *client {
	if f := a.frameworks[id]; f != nil {
		return f.client(role)
	}
	return nil
}

// client returns the client of a framework in a role, making it as needed.
func (a *Hierarchical) client(f *framework, role string) *client {
	if c := f.client(role); c != nil {
		return c
	}
	c := &client{framework: f, role: a.role(role), filters: none, min: a.min, tried: logPosition{changes: never}}
	c.role.members++
	if n := len(a.freeClient); n > 0 {
		c.handle = a.freeClient[n-1]
		a.freeClient = a.freeClient[:n-1]
		a.clients[c.handle] = c
	} else {
		c.handle = int32(len(a.clients))
		a.clients = append(a.clients, c)
	}
	c.held = a.clientVecs.of(c.handle, 1)[0]
	f.clients = append(f.clients, c)
	slices.SortFunc(f.clients, func(x, y *client) int { return strings.Compare(x.role.name, y.role.name) })
	return c
}

// releaseClient deletes a client that is unsubscribed and holds nothing, and then its framework and
// role if they are unused.
func (a *Hierarchical) releaseClient(c *client) {
	if c.subscribed || c.holdings > 0 {
		return
	}
	a.releaseKept(c)
	a.clearClientFilters(c)
	if c.dirty {
		c.dirty = false
		a.dirtyClientCount--
		if a.dirtyClientCount == 0 {
			a.dirtyClients = a.dirtyClients[:0]
		}
	}
	c.retry = false
	a.setMin(c, a.min)
	f := c.framework
	f.clients = slices.DeleteFunc(f.clients, func(o *client) bool { return o == c })
	if len(f.clients) == 0 && !f.known {
		delete(a.frameworks, f.id)
	}
	a.clients[c.handle] = nil
	a.freeClient = append(a.freeClient, c.handle)
	c.role.members--
	a.releaseRole(c.role)
}

func (a *Hierarchical) addFramework(ev FrameworkAdded) {
	f := a.framework(ev.Framework.ID)
	if !f.known {
		a.frameworkSeq++
		f.known, f.seq = true, a.frameworkSeq
	}
	if f.active && ev.Inactive {
		a.activateFramework(FrameworkActive{Framework: f.id})
	}
	f.active = !ev.Inactive
	a.maintenance.all = true
	a.setFrameworkInfo(f, ev.Framework, ev.Suppressed)
}

func (a *Hierarchical) updateFramework(ev FrameworkUpdated) {
	if f := a.frameworks[ev.Framework.ID]; f != nil && f.known {
		a.setFrameworkInfo(f, ev.Framework, ev.Suppressed)
	}
}

// setFrameworkInfo replaces a framework's roles, capabilities, minimum allocatable and suppressed
// roles.
func (a *Hierarchical) setFrameworkInfo(f *framework, from offer.Framework, suppressed []string) {
	if a.cfg.Order != nil {
		info := from
		f.info = &info
		a.epoch++ // its rank may depend on any of it
	}
	capsChanged := f.caps != from.Capabilities
	f.caps, f.allowedTraits = from.Capabilities, 0
	for _, kept := range []struct {
		cap   offer.Capabilities
		trait traits
	}{{offer.RevocableResources, hasRevocable}, {offer.SharedResources, hasShared}, {offer.ReservationRefinement, hasRefined}} {
		if f.caps.Has(kept.cap) {
			f.allowedTraits |= kept.trait
		}
	}
	roles := effectiveRoles(from.Roles)
	for _, role := range roles {
		c := a.client(f, role)
		c.subscribed = true
		c.suppressed = slices.Contains(suppressed, role)
		min, own := a.min, from.MinAllocatable[role]
		if _, ok := from.MinAllocatable[role]; ok {
			min = a.compileSets(own)
		}
		constraintsChanged := a.setConstraints(c, from.Constraints[role])
		a.updateRequestedScarce(c)
		if capsChanged || constraintsChanged || !sameMin(min, c.min) {
			a.clearClientRefusals(c)
			a.markClientDirty(c)
		}
		c.ownMin = slices.Clone(own)
		a.setMin(c, min)
		a.updateEnabled(c)
	}
	for _, c := range slices.Clone(f.clients) {
		if c.subscribed && !slices.Contains(roles, c.role.name) {
			a.unsubscribe(c)
		}
	}
}

func sameMin(x, y []minSet) bool {
	return slices.EqualFunc(x, y, func(s, t minSet) bool { return slices.Equal(s, t) })
}

// setMin replaces a client's minimum allocatable.
func (a *Hierarchical) setMin(c *client, min []minSet) {
	more := boolToInt(!sameMin(min, a.min)) - boolToInt(!sameMin(c.min, a.min))
	c.role.ownMin += more
	a.ownMins += more
	c.min = min
	c.role.exhausted = false
	a.updateOpenCount(c.role)
}

// updateEnabled enables a client if it is active, subscribed and not suppressed, and disables it
// otherwise.
func (a *Hierarchical) updateEnabled(c *client) {
	a.setEnabled(c, c.framework.active && c.subscribed && !c.suppressed)
}

func (a *Hierarchical) unsubscribe(c *client) {
	c.subscribed, c.suppressed = false, false
	a.dequeue(c)
	a.setNeeds(c, nil)
	a.setConstraints(c, nil)
	a.updateEnabled(c)
	a.clearClientFilters(c)
	c.tried.changes = never
	a.releaseClient(c)
}

func (a *Hierarchical) activateFramework(ev FrameworkActive) {
	f := a.frameworks[ev.Framework]
	if f == nil || !f.known || f.active == ev.Active {
		return
	}
	f.active = ev.Active
	a.maintenance.all = true
	if !f.active {
		a.dropInverseOffers(f)
	}
	for _, c := range f.clients {
		a.updateEnabled(c)
		if !f.active {
			a.clearClientFilters(c)
			c.tried.changes = never
		}
	}
}

func (a *Hierarchical) removeFramework(ev FrameworkRemoved) {
	f := a.frameworks[ev.Framework]
	if f == nil || !f.known {
		return
	}
	f.known, f.active = false, false
	a.dropInverseOffers(f)
	a.answerFramework(f)
	for _, c := range slices.Clone(f.clients) {
		a.unsubscribe(c)
	}
}

// eachClient calls do for the clients of a framework in the roles named, or in all roles.
func (a *Hierarchical) eachClient(id offer.FrameworkID, roles []string, do func(*client)) {
	f := a.frameworks[id]
	if f == nil {
		return
	}
	if len(roles) == 0 {
		for _, c := range f.clients {
			do(c)
		}
		return
	}
	for _, role := range roles {
		if c := f.client(role); c != nil {
			do(c)
		}
	}
}

func (a *Hierarchical) suppress(ev Suppressed) {
	a.eachClient(ev.Framework, ev.Roles, func(c *client) {
		if c.subscribed {
			c.suppressed = true
			a.updateEnabled(c)
		}
	})
}

func (a *Hierarchical) revive(ev Revived) {
	a.eachClient(ev.Framework, ev.Roles, func(c *client) {
		c.suppressed = false
		a.updateEnabled(c)
		if c.filters != none && c.enabled && !c.dirty {
			some := false
			for id := c.filters; id != none; id = a.filters.slab.at(id).next {
				some = a.queueSlaveRetry(a.slaves[a.filters.slab.at(id).slave]) || some
			}
			if some {
				a.queueClientRetry(c)
			}
		}
		a.clearClientFilters(c)
	})
}

func (a *Hierarchical) slavesByID() []*slave {
	out := make([]*slave, 0, len(a.slaveIndex))
	for _, s := range a.slaves {
		if s != nil {
			out = append(out, s)
		}
	}
	slices.SortFunc(out, func(x, y *slave) int { return cmp.Compare(x.id, y.id) })
	return out
}

func (a *Hierarchical) clientsByName() []*client {
	out := make([]*client, 0, len(a.clients))
	for _, c := range a.clients {
		if c != nil {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(x, y *client) int {
		return cmp.Or(cmp.Compare(x.framework.id, y.framework.id), cmp.Compare(x.role.name, y.role.name))
	})
	return out
}

func (a *Hierarchical) rolesByName() []*role {
	out := make([]*role, 0, len(a.roles))
	for _, r := range a.roles {
		if r != nil {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(x, y *role) int { return cmp.Compare(x.name, y.name) })
	return out
}
