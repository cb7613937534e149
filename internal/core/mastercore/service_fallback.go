package mastercore

import (
	"slices"
	"time"
)

// A slave that the leader cannot reach may still serve its clients. A name that has no available
// instance therefore falls back on those that were available until their slaves fell silent.

// fallbackTime is how long such an instance is a fallback.
const fallbackTime = 10 * time.Minute

// A fallback is the instances that one name can fall back on.
type fallback struct {
	instances []*instance
	published bool
}

// fallbackExpiry ends an instance's time as a fallback, unless its fallbackUntil has changed.
type fallbackExpiry struct {
	in *instance
	at moment
}

// addFallback is called for an instance that has just stopped being available.
func (c *Core) addFallback(in *instance) {
	sv := &c.services
	if sv.fallbacks[in.name] == nil {
		sv.fallbacks[in.name] = &fallback{}
	}
	f := sv.fallbacks[in.name]
	f.instances = append(f.instances, in)
	in.fallbackUntil = c.in(fallbackTime)
	sv.expiries = append(sv.expiries, fallbackExpiry{in, in.fallbackUntil})
	c.timers.set(timerFallback, 0, in.fallbackUntil)
}

// expireFallback handles one timer of addFallback. They fire in the order of the list.
func (c *Core) expireFallback() {
	sv := &c.services
	e := sv.expiries[0]
	sv.expiries = sv.expiries[1:]
	if e.in.fallbackUntil == e.at {
		c.dropFallback(e.in)
	}
}

func (c *Core) dropFallback(in *instance) {
	if in.fallbackUntil == 0 {
		return
	}
	in.fallbackUntil = 0
	c.listFallback(in, false)
	f := c.services.fallbacks[in.name]
	f.instances = slices.DeleteFunc(f.instances, func(x *instance) bool { return x == in })
	if len(f.instances) == 0 {
		delete(c.services.fallbacks, in.name)
	}
}

// countAvailable adds n to a name's available instances, and publishes its fallbacks while there
// are none.
func (c *Core) countAvailable(name string, n int) {
	sv := &c.services
	sv.available[name] += n
	none := sv.available[name] == 0
	if none {
		delete(sv.available, name)
	}
	if f := sv.fallbacks[name]; f != nil && f.published != none {
		f.published = none
		for _, in := range f.instances {
			c.listFallback(in, none)
		}
	}
}

func (c *Core) listFallback(in *instance, published bool) {
	if in.fallback != published {
		next := *in.listing
		next.fallback = published
		c.list(in, &next)
	}
}
