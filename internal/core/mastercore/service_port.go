package mastercore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// The registry item that names the holder of each contested service port, as JSON.
const holdersKind, holdersKey = "services", "port-holders"

// maxStoredHolders keeps that item within registry.MaxItemBytes.
const maxStoredHolders = 500

// A storedHolder is an element of that item.
type storedHolder struct {
	Port uint16 `json:"port"`
	UDP  bool   `json:"udp,omitempty"`
	Name string `json:"name"`
}

// portHolders keeps a contested port with its holder across a failover, when claims come back in
// any order.
type portHolders struct {
	stored   []byte
	reserved []portKey // have a first claim without instances until every slave is back
	changed  bool      // the item may be out of date
	writing  bool
}

// A portKey is twice a service port, plus one for UDP.
type portKey uint32

func portKeyOf(p offer.EndpointPort) portKey {
	if p.UDP {
		return portKey(p.ServicePort)<<1 | 1
	}
	return portKey(p.ServicePort) << 1
}

// givenTo returns the port as its first claim holds it, or as released if there is no claim.
func (k portKey) givenTo(claims []portClaim) message.ServicePort {
	p := message.ServicePort{Port: uint16(k >> 1), UDP: k&1 != 0}
	if len(claims) > 0 {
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
			claims = append(claims, portClaim{name: l.name})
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
		if claims[i].instances == 0 {
			claims = slices.Delete(claims, i, i+1)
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
		c.services.ports.Set(key, []portClaim{{name: x.Name}})
		h.reserved = append(h.reserved, key)
	}
}

// releaseReservedPorts passes on the ports of stored holders that have no task any more.
func (c *Core) releaseReservedPorts() {
	for _, key := range c.services.holders.reserved {
		switch claims, _ := c.services.ports.Get(key); {
		case len(claims) == 0 || claims[0].instances > 0:
		case len(claims) == 1:
			c.services.ports.Delete(key)
			c.publishPort(key.givenTo(nil))
		default:
			c.services.ports.Set(key, claims[1:])
			c.publishPort(key.givenTo(claims[1:]))
		}
	}
	c.services.holders.reserved = nil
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
	c.services.ports.Scan(func(key portKey, claims []portClaim) bool {
		if p := key.givenTo(claims); len(claims) > 1 {
			list = append(list, storedHolder{p.Port, p.UDP, p.Name})
		}
		return len(list) < maxStoredHolders
	})
	change := registry.ItemChange{Kind: holdersKind, Key: holdersKey, Version: registry.AnyVersion}
	if len(list) > 0 {
		change.Value, _ = json.Marshal(list) // numbers and DNS names
	}
	h := &c.services.holders
	h.changed = false
	if !bytes.Equal(change.Value, h.stored) {
		h.stored, h.writing = change.Value, true
		c.propose(&portHoldersWritten{}, &registry.ChangeItems{Changes: []registry.ItemChange{change}})
	}
}

type portHoldersWritten struct{}

// committed ignores a refusal: until all masters are upgraded, the log may take no items.
func (*portHoldersWritten) committed(c *Core, _ []registry.Result) {
	c.services.holders.writing = false
}
