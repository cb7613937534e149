package allocator

import "github.com/meros-project/meros/offer"

// A queue is the part of a role that orders clients with demands. It mirrors role.clients and
// role.below, which order the clients that take plain offers.
type queue struct {
	clients, below   order
	waiting          int // clients in the role and below
	place, leafPlace rank
}

// waiting is a client's entry in its role's queue.
type waiting struct {
	Waiting
	place rank
}

// queuedClients ranks the waiting frameworks of a role: by priority, then share, then arrival.
type queuedClients struct{ clientsOf }

func (x queuedClients) rank(h int32) rank {
	const keyBits = 42 // the priority takes the other 22
	w := x.a.clients[h].waiting
	key := x.clientsOf.rank(h).key
	if x.a.cfg.Order != nil {
		key >>= 64 - keyBits
	}
	return rank{uint64(offer.MaxPriority-w.Priority)<<keyBits | min(key, 1<<keyBits-1), w.Arrival}
}
func (x queuedClients) stored(h int32) *rank { return &x.a.clients[h].waiting.place }

// queuedChildren ranks the roles with waiting frameworks.
type queuedChildren struct{ childrenOf }

func (x queuedChildren) stored(h int32) *rank {
	if h == virtualLeaf {
		return &x.of.queue.leafPlace
	}
	return &x.a.roles[h].queue.place
}

func (a *Hierarchical) queuedBelow(r *role) queuedChildren { return queuedChildren{childrenOf{a, r}} }

// SetWaiting implements Planning.
func (a *Hierarchical) SetWaiting(who Client, w *Waiting) {
	c := a.findClient(who.Framework, who.Role)
	if c == nil || !c.subscribed {
		return
	}
	if w != nil && c.waiting != nil {
		c.waiting.Waiting = *w
		reposition(&c.role.queue.clients, a.epoch, c.handle, queuedClients{clientsOf{a}})
		return
	}
	if w == nil {
		a.dequeue(c)
		return
	}
	c.role.forgetContenders()
	c.waiting = &waiting{Waiting: *w}
	for n := c.role; n != nil; n = n.parent {
		if n.queue == nil {
			n.queue = &queue{}
		}
	}
	q := c.role.queue
	if q.clients.n == 0 {
		insert(&q.below, a.epoch, virtualLeaf, a.queuedBelow(c.role))
	}
	insert(&q.clients, a.epoch, c.handle, queuedClients{clientsOf{a}})
	for n := c.role; n != a.root; n = n.parent {
		n.queue.waiting++
		if n.queue.waiting == 1 {
			insert(&n.parent.queue.below, a.epoch, n.handle, a.queuedBelow(n.parent))
		}
	}
}

func (a *Hierarchical) dequeue(c *client) {
	if c.waiting == nil {
		return
	}
	q := c.role.queue
	remove(&q.clients, a.epoch, c.handle, queuedClients{clientsOf{a}})
	c.waiting = nil
	c.role.forgetContenders()
	if q.clients.n == 0 {
		remove(&q.below, a.epoch, virtualLeaf, a.queuedBelow(c.role))
	}
	for n := c.role; n != a.root; n = n.parent {
		n.queue.waiting--
		if n.queue.waiting == 0 {
			remove(&n.parent.queue.below, a.epoch, n.handle, a.queuedBelow(n.parent))
		}
	}
}

// requeue updates the ranks of a client and its roles in the queues, as reorder does in the orders.
func (a *Hierarchical) requeue(c *client) {
	if a.root.queue == nil || a.root.queue.below.n == 0 {
		return
	}
	q := c.role.queue
	if c.waiting != nil {
		reposition(&q.clients, a.epoch, c.handle, queuedClients{clientsOf{a}})
	}
	if q != nil && q.clients.n > 0 {
		reposition(&q.below, a.epoch, virtualLeaf, a.queuedBelow(c.role))
	}
	for n := c.role; n != a.root; n = n.parent {
		a.requeueRole(n)
	}
}

func (a *Hierarchical) requeueRole(r *role) {
	if r.queue != nil && r.queue.waiting > 0 {
		reposition(&r.parent.queue.below, a.epoch, r.handle, a.queuedBelow(r.parent))
	}
}

// Queue implements Planning.
func (a *Hierarchical) Queue(yield func(Client) bool) {
	if a.root.queue != nil {
		a.walkQueue(a.root, yield)
	}
}

func (a *Hierarchical) walkQueue(r *role, yield func(Client) bool) bool {
	q := r.queue
	refreshOrder(&q.below, a.epoch, a.queuedBelow(r))
	short := !r.childrenRequired.zero() || r.lenders > 0
	if short {
		for h := range q.below.all() {
			if h != virtualLeaf && a.roles[h].belowGuarantee() && !a.walkQueue(a.roles[h], yield) {
				return false
			}
		}
	}
	for h := range q.below.all() {
		if h != virtualLeaf {
			if n := a.roles[h]; !(short && n.belowGuarantee()) && !a.walkQueue(n, yield) {
				return false
			}
			continue
		}
		refreshOrder(&q.clients, a.epoch, queuedClients{clientsOf{a}})
		for h := range q.clients.all() {
			if !yield(Client{a.clients[h].framework.id, r.name}) {
				return false
			}
		}
	}
	return true
}
