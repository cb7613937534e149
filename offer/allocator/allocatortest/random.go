package allocatortest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

const (
	randomSeeds = 8
	randomSteps = 150
)

// randomEvents plays each sequence twice. Every allotment is verified, and both plays must agree.
func randomEvents(c *cluster) {
	for seed := range uint64(randomSeeds) {
		first, second := newCluster(c.newAllocator), newCluster(c.newAllocator)
		first.play(seed)
		second.play(seed)
		for i := range min(len(first.history), len(second.history)) {
			if was, is := first.history[i], second.history[i]; was != is {
				second.history = second.history[:i]
				second.require(false, "the allocator is not deterministic: the same events led to %s and to %s", was, is)
			}
		}
	}
}

func (c *cluster) play(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	c.apply(allocator.RoleSet{Role: "a", Limit: cpus(7)})
	for range randomSteps {
		c.apply(c.randomEvent(r))
		if r.IntN(2) == 0 {
			c.now = c.now.Add(time.Duration(r.IntN(3)) * time.Second)
			c.settle()
		}
	}
	// Whatever happened, a new framework without a limit leaves no ordinary cpu unused.
	c.apply(addFramework("last", "c"))
	c.settle()
	for _, id := range slices.Sorted(maps.Keys(c.slaves)) {
		free := c.free(id).Unreserved()
		c.require(!c.offered(c.slaves[id]) || free.CPUs() == 0, "%q of slave %s is free, and nobody is offered it", free, id)
	}
}

func (c *cluster) randomEvent(r *rand.Rand) allocator.Event {
	slaveID, frameworkID := offer.SlaveID(fmt.Sprint("s", r.IntN(6))), offer.FrameworkID(fmt.Sprint("f", r.IntN(5)))
	if c.slaves[slaveID] == nil {
		return addSlave(slaveID, []string{whole, "cpus:8;mem:512;ports:[1-9]", "cpus:2;mem:256;cpus(b):2"}[r.IntN(3)])
	}
	if c.frameworks[frameworkID] == nil {
		return addFramework(frameworkID, [][]string{{"a"}, {"b"}, {"a/x", "b"}, {"*"}}[r.IntN(4)]...)
	}
	switch n := r.IntN(20); {
	case n == 0:
		return allocator.SlaveRemoved{Slave: slaveID}
	case n == 1:
		return allocator.FrameworkRemoved{Framework: frameworkID}
	case n < 4:
		return allocator.SlaveActive{Slave: slaveID, Active: !c.slaves[slaveID].active}
	case n < 6:
		return allocator.FrameworkActive{Framework: frameworkID, Active: !c.frameworks[frameworkID].active}
	case n == 6:
		return allocator.Suppressed{Framework: frameworkID}
	case n < 9 || len(c.held) == 0:
		return allocator.Revived{Framework: frameworkID}
	}
	a := c.held[r.IntN(len(c.held))]
	if rest, ok := a.Resources.Sub(resource.Must("cpus:1;mem:64")); ok && !rest.Empty() && r.IntN(2) == 0 {
		a.Resources = rest // a task keeps the difference
	}
	return allocator.Recovered{Allotment: a, Refuse: time.Duration(r.IntN(3)) * 2 * time.Second}
}
