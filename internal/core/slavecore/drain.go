package slavecore

import "github.com/meros-project/meros/offer"

// drain kills every task within the drain's MaxGrace and refuses new ones. Nil ends the drain.
func (c *Core) drain(config *offer.Drain) {
	if config != nil {
		d := *config
		config = &d
	}
	if c.reclaim != nil {
		config = c.reclaim.tighten(config)
	}
	if !sameDrain(c.draining, config) {
		c.draining = config
		c.persist(&Draining{Config: config}, continuation{})
	}
	c.drainTasks()
}

func sameDrain(a, b *offer.Drain) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

func (c *Core) drainTasks() {
	if c.draining == nil {
		return
	}
	for f := range c.frameworks.all {
		for t := range f.tasks.all {
			c.killTask(t, c.grace(t, nil), offer.ReasonSlaveDraining, c.drainText())
		}
		for e := range f.executors.all {
			c.stopIdle(e)
		}
	}
}

// stopIdle ends an executor of a draining or stopping slave that has no task left.
func (c *Core) stopIdle(e *executor) {
	emptying := c.draining != nil || c.nodeStop != nil
	if emptying && e.tasks.len() == 0 && !e.builtin {
		c.stopExecutor(e, offer.ReasonSlaveDraining)
	}
}
