package mastercore

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// The registry item that names the holder of each contested service port, as JSON.
const holdersKind, holdersKey = "services", "port-holders"

const (
	// maxHoldersBytes keeps that item within its limit, with room for the element that exceeds this.
	maxHoldersBytes = registry.MaxItemBytes - 16<<10
	holderOverhead  = 64 // bytes of an element without its texts
)

// A storedHolder is an element of that item.
type storedHolder struct {
	Port uint16 `json:"port"`
	UDP  bool   `json:"udp,omitempty"`
	Name string `json:"name"`
	// These are empty if its tasks have no disruption budget.
	Framework offer.FrameworkID `json:"framework,omitempty"`
	Budget    string            `json:"budget,omitempty"`
}

// portHolders keeps a contested port with its holder across a failover, when claims come back in
// any order, and while the holder has no task.
type portHolders struct {
	stored    []byte
	reserved  []portKey // have a first claim without instances until every slave is back
	vacant    []portKey // have had such a claim since; see service_port_vacant.go
	following bool      // the timer for vacant is set
	changed   bool      // the item may be out of date
	writing   bool
}

// A portKey is twice a service port, plus one for UDP.
type portKey uint32

func portKeyOf(p offer.EndpointPort) portKey {
	if p.UDP {
		return portKey(p.ServicePort)<<1 | 1
	}
	return portKey(p.ServicePort) << 1
}

// givenTo returns the port as its first claim holds it, or as released if that has no instance.
func (k portKey) givenTo(claims []portClaim) message.ServicePort {
	p := message.ServicePort{Port: uint16(k >> 1), UDP: k&1 != 0}
	if len(claims) > 0 && claims[0].instances > 0 {
		p.Name, p.Narrow = claims[0].name, claims[0].public == 0
	}
	return p
}

// A portClaim counts the instances of a name that ask for a service port. The first claim holds
// the port, and the others wait. Their tasks are not refused, because two Marathons may have
// assigned the same port long before any slave served it.
type portClaim struct {
	name      string
	instances int
	public    int // the instances that have offer.AccessAnyone

	framework uint32 // of its latest instance
	budget    string // likewise; empty if that has none
	since     moment
	contested bool   // another name has waited for it
	keptUntil moment // when it ends without instances, unless its budget is declared
}

// claimPorts adds an instance to the claims on its service ports, or with -1 takes it off.
func (c *Core) claimPorts(l *listing, n int) {
	for _, p := range l.endpoint.Ports {
		if p.ServicePort == 0 {
			continue
		}
		key := portKeyOf(p)
		claims, _ := c.services.ports.Get(key)
		claims = slices.Clone(claims) // views share them
		contested, held := len(claims) > 1, key.givenTo(claims)
		i := slices.IndexFunc(claims, func(x portClaim) bool { return x.name == l.name })
		if i < 0 {
			i = len(claims)
			claims = append(claims, portClaim{name: l.name, since: c.tick})
			if i > 0 {
				c.note(Note{Event: "service port taken", Framework: l.endpoint.Framework, Task: l.endpoint.Task, Reason: offer.ReasonInvalidField,
					Text: portTaken(p, l.name, hiddenHolder)}) // the task's tenant sees this event
			}
		}
		before := claims[i].instances
		claims[i].instances += n
		if l.public {
			claims[i].public += n
		}
		if n > 0 {
			claims[i].framework, claims[i].budget = l.framework, l.budget
		}
		if claims[i].instances == 0 && !c.keepVacant(key, &claims[i], l) {
			claims = slices.Delete(claims, i, i+1)
		}
		if len(claims) > 1 {
			claims[0].contested = true
		}
		if len(claims) > 1 || contested {
			c.services.holders.changed = true
		}
		if len(claims) == 0 {
			c.services.ports.Delete(key)
		} else {
			c.services.ports.Set(key, claims)
		}
		if now := key.givenTo(claims); i == 0 && (before == 0 || now != held) {
			c.publishPort(now)
		}
	}
}

// hiddenHolder stands for a service that may be another tenant's.
const hiddenHolder = "another service"

func portTaken(p offer.EndpointPort, name, holder string) string {
	return fmt.Sprintf("service port %d of %s is not served: it is taken by %s", p.ServicePort, name, holder)
}

// portProblems lists each service that waits for a service port.
func (v *viewData) portProblems(add func(*offer.Framework, offer.Problem)) {
	if !v.ServesNames() { // then no port is served
		return
	}
	listed := map[uint32]int{} // by framework; never ranged over
	v.servicePorts.Scan(func(key portKey, claims []portClaim) bool {
		for _, claim := range claims[1:] {
			if listed[claim.framework] == offer.MaxProblems {
				continue
			}
			listed[claim.framework]++
			f := &v.frameworks.get(claim.framework).info
			p := offer.Problem{Code: "service-port-taken", Severity: offer.SeverityWarning, Kind: "service",
				Subject: cmp.Or(claim.budget, claim.name), Since: v.timeOf(max(claim.since, 1)),
				Message: fmt.Sprintf("is not served at its service port %d, which %s holds", key.givenTo(nil).Port, hiddenHolder),
				Advice:  "Give it another service port. meros services lists those in use."}
			add(f, asObjectProblem(f, p))
		}
		return true
	})
}

// loadPortHolders puts the stored holders first in line.
func (c *Core) loadPortHolders(items *registry.Items) {
	it, ok := items.Get(holdersKind, holdersKey)
	if !ok {
		return
	}
	h := &c.services.holders
	h.stored, h.changed = it.Value, true
	var list []storedHolder
	_ = json.Unmarshal(it.Value, &list) // only storePortHolders wrote it, and the log has checksums
	for _, x := range list {
		key := portKeyOf(offer.EndpointPort{ServicePort: x.Port, UDP: x.UDP})
		framework, _, _ := c.frameworkOf(x.Framework)
		c.services.ports.Set(key, []portClaim{{name: x.Name, framework: framework, budget: x.Budget, contested: true}})
		h.reserved = append(h.reserved, key)
	}
}

func (c *Core) portHoldersDue() bool {
	return c.services.holders.changed && !c.services.holders.writing && !c.rebuilding()
}

// storePortHolders brings the item up to date.
func (c *Core) storePortHolders() {
	if !c.portHoldersDue() {
		return
	}
	c.releaseReservedPorts()
	var list []storedHolder
	size := 0
	c.services.ports.Scan(func(key portKey, claims []portClaim) bool {
		if len(claims) > 1 {
			holder := c.storedHolder(key, claims[0])
			list = append(list, holder)
			size += len(holder.Name) + len(holder.Framework) + len(holder.Budget) + holderOverhead
		}
		return size < maxHoldersBytes
	})
	change := registry.ItemChange{Kind: holdersKind, Key: holdersKey, Version: registry.AnyVersion}
	if len(list) > 0 {
		change.Value, _ = json.Marshal(list) // numbers and strings
	}
	h := &c.services.holders
	h.changed = false
	if !bytes.Equal(change.Value, h.stored) {
		h.stored, h.writing = change.Value, true
		c.propose(&portHoldersWritten{}, &registry.ChangeItems{Changes: []registry.ItemChange{change}})
	}
}

func (c *Core) storedHolder(key portKey, claim portClaim) storedHolder {
	p := key.givenTo(nil)
	holder := storedHolder{Port: p.Port, UDP: p.UDP, Name: claim.name}
	if claim.budget != "" {
		holder.Framework, holder.Budget = c.frameworks.get(claim.framework).info.ID, claim.budget
	}
	return holder
}

type portHoldersWritten struct{}

// committed ignores a refusal: until all masters are upgraded, the log may take no items.
func (*portHoldersWritten) committed(c *Core, _ []registry.Result) {
	c.services.holders.writing = false
}
