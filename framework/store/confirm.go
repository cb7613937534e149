package store

// Confirm checks that the instance that uses s still leads; one that was replaced while it was cut
// off or paused does not know it. Done receives nil if the instance led at some moment after the
// call, and is called like the Store's other callbacks. An InCluster store answers concurrent calls
// with one request to the masters.
func Confirm(s Store, done func(error)) {
	c, is := s.(*cluster)
	if !is {
		s.List(confirmKey, func(_ []Entry, err error) { done(err) })
		return
	}
	c.mu.Lock()
	c.doubts = append(c.doubts, done)
	idle := !c.asking
	c.asking = true
	c.mu.Unlock()
	if idle {
		c.confirm()
	}
}

// confirmKey is one that no entry has: what counts is that a store answers nobody who was replaced.
const confirmKey = "\x00"

// confirm answers those who have called Confirm, until nobody has.
func (c *cluster) confirm() {
	c.mu.Lock()
	asked := c.doubts
	c.doubts, c.asking = nil, len(asked) > 0
	c.mu.Unlock()
	if len(asked) == 0 {
		return
	}
	c.get(confirmKey, func(_ []Entry, err error) {
		for _, done := range asked {
			done(err)
		}
		c.confirm()
	})
}
