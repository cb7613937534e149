package slavecore

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// ContentInTheWay says that an operation would harm what a volume holds: DESTROY_EMPTY of a volume
// with files, or SHRINK_VOLUME below them. The shell inspects the volumes of each Guarded operation,
// and sends this before the operation's FromMaster.
type ContentInTheWay struct {
	Operation offer.UUID
	Why       string
}

func (ContentInTheWay) event() {}

// Guarded returns a message if it is an operation that depends on the content of its volumes, or
// else nil.
func Guarded(m message.Message) *message.Apply {
	apply, is := m.(*message.Apply)
	if is && (apply.Operation.Kind == offer.OperationDestroyEmpty || apply.Operation.Kind == offer.OperationShrinkVolume) {
		return apply
	}
	return nil
}

// noteObjection keeps an objection for its operation, which is among the held messages or comes next.
func (c *Core) noteObjection(ev ContentInTheWay) {
	if len(c.held) == 0 {
		c.objections = nil
	}
	c.objections = append(c.objections, ev)
}

// objectionTo returns why an operation must fail, or "".
func (c *Core) objectionTo(operation offer.UUID) string {
	for _, o := range c.objections {
		if o.Operation == operation {
			return o.Why
		}
	}
	return ""
}
