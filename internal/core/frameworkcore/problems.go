package frameworkcore

import "github.com/meros-project/meros/internal/core/message"

// problems holds the framework's last problem report, which is sent again after each subscription.
type problems struct {
	supported bool // by the master of the current subscription
	last      *message.Problems
}

func (c *Core) reportProblems(m *message.Problems) {
	c.problems.last = m
	if m != nil && c.problems.supported {
		c.sendOrDrop(m)
	}
}
