package controllercore

import (
	"cmp"
	"time"
)

// A Block is a call of the kind's code that has not returned in time.
type Block struct {
	// Call is unique. Object is empty unless the call is a pass.
	Call, Object string
	Stack        string
	// Count is the number of calls that have blocked in its process, including this one.
	Count int
}

// A Mark keeps other instances from repeating a pass that has blocked.
type Mark struct {
	Call, Stack string
	Since       time.Time
	// The mark holds while these stay the same.
	Build      string
	Generation int64
	Deleting   bool `json:",omitempty"`
}

// Stalled is the error of a function of Config that has blocked, or that was not called because
// another has.
type Stalled string

// Error implements error.
func (s Stalled) Error() string { return string(s) }

// stall suspends all passes until Unblocked. Block is nil unless this object's pass is the cause.
func (c *Core) stall(o *object, block *Block) {
	c.stalled = true
	o.due = true
	if block != nil {
		c.setMark(o, &Mark{Call: block.Call, Stack: clip(block.Stack, maxErrorBytes), Since: c.now,
			Build: c.cfg.Build(), Generation: o.Generation, Deleting: o.Deleting})
	}
}

func (c *Core) setMark(o *object, m *Mark) {
	o.meta.Blocked = m
	o.hasMeta = true
	c.save(o, o.metadataKey(), o.meta.stored())
	c.publish(o)
}

// marked reports whether an object's passes are skipped.
func (c *Core) marked(o *object) bool {
	m := o.meta.Blocked
	return m != nil && m.Generation == o.Generation && m.Deleting == o.Deleting && m.Build == c.cfg.Build()
}

// errorOf returns why an object is not reconciled, or "".
func (c *Core) errorOf(o *object) string {
	if o.frozen == "" && c.marked(o) {
		return "its pass has blocked, and is skipped until it returns, or the spec or the program changes\n" + o.meta.Blocked.Stack
	}
	return cmp.Or(o.frozen, o.err)
}

func (c *Core) handleUnblocked(ev Unblocked) {
	if ev.Local && c.stalled {
		c.stalled = false
		for _, o := range c.objects.Values() {
			c.enqueue(o)
		}
	}
	o, _ := c.objects.Get(ev.Object)
	if o == nil || o.busy { // the event is repeated
		return
	}
	if !c.marked(o) || o.meta.Blocked.Call != ev.Call {
		return
	}
	stack := o.meta.Blocked.Stack
	c.setMark(o, nil)
	// A pass that is always slow holds up the whole kind each time, so it soon gets the longest delay.
	if ev.Count > 1 {
		o.backoff = maxBackoff
	}
	c.failPass(o, "its pass has blocked and returned late, so it was discarded\n"+stack)
}
