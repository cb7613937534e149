package sim

import (
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A Machine describes one slave of a cluster whose slaves differ.
type Machine struct {
	Resources  resource.Resources // defaults to Config.Resources
	Attributes []offer.Attribute  // defaults to rack:r0, rack:r1 or rack:r2, in turn
	Support    offer.Support      // by default it can run every task
}

// machine returns the description of the i-th slave, with its defaults.
func (c *Config) machine(i int) (m Machine) {
	if i < len(c.Machines) {
		m = c.Machines[i]
	}
	if m.Resources.Empty() {
		m.Resources = c.Resources
	}
	if m.Attributes == nil {
		m.Attributes = []offer.Attribute{{Name: "rack", Text: fmt.Sprintf("r%d", i%3)}}
	}
	return m
}

// operateTimeout is how long Operate waits for a leader's answer.
const operateTimeout = 10 * time.Minute

// Operate makes an operator's call and lets time pass until a leader has answered it. It repeats
// the call if the leader changes first. A refusal is returned as an *offer.Refusal.
func (w *World) Operate(op message.Operate) error {
	o := &w.operator
	var (
		asked    *reign
		answered bool
		refusal  *offer.Refusal
	)
	for end := w.now.Add(operateTimeout); w.failed == nil && w.now.Before(end); w.Advance(10 * time.Millisecond) {
		if r := w.log.leader; !answered && r != nil && r != asked && !r.m.paused {
			asked = r
			o.track(&op)
			o.askThen(op, func(r *offer.Refusal) { answered, refusal = true, r })
		}
		switch {
		case refusal != nil:
			return refusal
		case answered:
			return nil
		}
	}
	if w.failed != nil {
		return w.failed
	}
	return errors.New("no leader answered within " + operateTimeout.String())
}

// track tells the checkers that a role's quota or weight is about to change.
func (o *operator) track(op *message.Operate) {
	switch op.Verb {
	case message.VerbSetWeight:
		o.weights[op.Role] = true
	case message.VerbSetQuota:
		o.changed = o.w.ns
		o.limits[op.Role] = true
		o.look()
	}
}
