package store

import "github.com/meros-project/meros/internal/core/kvtable"

// Confirm checks that the instance still leads, for leader.Confirm. It answers concurrent calls with
// one request to the masters.
func (c *cluster) Confirm(done func(error)) {
	c.mu.Lock()
	c.doubts = append(c.doubts, done)
	idle := !c.asking
	c.asking = true
	c.mu.Unlock()
	if idle {
		c.confirm()
	}
}

// confirm answers those who have called Confirm, until nobody has.
func (c *cluster) confirm() {
	c.mu.Lock()
	asked := c.doubts
	c.doubts, c.asking = nil, len(asked) > 0
	c.mu.Unlock()
	if len(asked) == 0 {
		return
	}
	c.get(kvtable.UnusedKey, func(_ []Entry, err error) {
		for _, done := range asked {
			done(err)
		}
		c.confirm()
	})
}
