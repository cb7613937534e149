package mastercore

import (
	"fmt"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
)

// answerTo identifies who awaits the result of an operator's call, by a token of the shell. The zero
// value discards the result.
type answerTo struct{ token uint64 }

func (c *Core) answer(to answerTo, bad *offer.Refusal) {
	if to.token != 0 {
		c.emit(Answer{to.token, bad})
	}
}

// operate carries out an operator's call. Who may call is the shell's to decide.
func (c *Core) operate(principal string, m *message.Operate, to answerTo) {
	if len(c.proposals) >= c.cfg.MaxProposals {
		c.answer(to, offer.Refuse(offer.ReasonLimitReached, "too many registry writes are in flight"))
		return
	}
	if bad := c.checkOnHold(m); bad != nil {
		c.answer(to, bad)
		return
	}
	switch m.Verb {
	case message.VerbResume:
		c.operateResume(m, to)
	case message.VerbTeardown:
		n, f, ok := c.frameworkOf(m.Framework)
		if !ok {
			c.answer(to, offer.Refuse(offer.ReasonFrameworkUnknown, "framework "+short(string(m.Framework))+": is not known, or was removed"))
			return
		}
		if bad := c.checkTeardown(f); bad != nil {
			c.answer(to, bad)
			return
		}
		c.proposeRemoval(n, f, to)
	case message.VerbSetWeight:
		weight := m.Weight
		c.operateRole(&registry.SetRole{Role: m.Role, Weight: &weight}, to)
	case message.VerbSetPreempt:
		c.operatePreempt(&registry.SetPreempt{Role: m.Role, Mode: m.Preempt}, to)
	case message.VerbSetTimeLimits:
		c.operateTimeLimits(m, to)
	case message.VerbSetQuota:
		guarantee, limit := m.Guarantee, m.Limit
		if bad := c.checkQuota(m); bad != nil {
			c.answer(to, bad)
			return
		}
		c.operateRole(&registry.SetRole{Role: m.Role, Guarantee: &guarantee, Limit: &limit}, to)
	case message.VerbKill:
		c.answer(to, c.killByOperator(principal, m))
	case message.VerbSetQuotas:
		c.operateQuotas(m, to)
	case message.VerbSchedule, message.VerbMachinesDown, message.VerbMachinesUp:
		c.operateMaintenance(m, to)
	case message.VerbDrain, message.VerbDeactivate, message.VerbReactivate, message.VerbMarkGone, message.VerbReserve, message.VerbUnreserve,
		message.VerbCreate, message.VerbDestroy, message.VerbMarkGoneIfLost:
		c.operateSlave(m, to)
	default:
		c.answer(to, offer.Refuse(offer.ReasonUnsupported, fmt.Sprintf("verb %d is not known", m.Verb)))
	}
}

// slaveCall is an operator's call about one slave that waits.
type slaveCall struct {
	message.Operate
	to answerTo
}

func (c *Core) operateSlave(m *message.Operate, to answerTo) {
	n, s, ok := c.slaveOf(m.Slave)
	marksGone := m.Verb == message.VerbMarkGone || m.Verb == message.VerbMarkGoneIfLost
	switch {
	case !ok || s.state == slaveAbsent && !marksGone: // frameworks may still wait for a pruned slave
		c.answer(to, offer.Refuse(offer.ReasonUnknownID, "slave "+short(string(m.Slave))+": is not known"))
		return
	case s.state == slaveGone && marksGone:
		c.answer(to, nil)
		return
	case s.state == slaveGone:
		c.answer(to, offer.Refuse(offer.ReasonSlaveGone, "slave "+string(m.Slave)+": is gone"))
		return
	}
	if verbKinds[m.Verb] != 0 {
		c.answer(to, c.operateResources(s, m))
		return
	}
	if s.busy {
		if more := s.ensureExtra(); more.call == nil {
			more.call = &slaveCall{*m, to}
		} else {
			c.answer(to, offer.Refuse(offer.ReasonLimitReached, "other changes of slave "+string(m.Slave)+" are in flight"))
		}
		return
	}
	switch m.Verb {
	case message.VerbDrain:
		if m.Drain.MarkGone && s.connected() && s.mayHaveVolumes() {
			c.answer(to, offer.Refuse(offer.ReasonConditionFailed, fmt.Sprintf("slave %s: has persistent volumes, which would be lost; "+
				"first move them with meros volumes move VOLUME SLAVE, or give them up: run meros drain %[1]s, and then meros gone %[1]s", m.Slave)))
			return
		}
		c.drainSlave(n, s, to, m.Drain)
	case message.VerbDeactivate:
		c.activateSlave(n, s, to, false)
	case message.VerbReactivate:
		c.activateSlave(n, s, to, true)
	case message.VerbMarkGoneIfLost:
		if bad := s.checkLost(); bad != nil {
			c.answer(to, bad)
			return
		}
		fallthrough
	case message.VerbMarkGone:
		if s.state == slaveAbsent {
			s.info = offer.Slave{ID: m.Slave, Hostname: string(m.Slave)} // its name is forgotten
		}
		c.markGone(n, s, to)
	}
}

// checkLost refuses a slave that an operator may give up only by name.
func (s *slave) checkLost() *offer.Refusal {
	switch {
	case s.state != slaveUnreachable && s.state != slaveAbsent:
		return offer.Refuse(offer.ReasonConditionFailed, "slave "+string(s.info.ID)+": is not unreachable")
	case s.mayHaveVolumes():
		return offer.Refuse(offer.ReasonConditionFailed, "slave "+string(s.info.ID)+": has persistent volumes")
	case s.takenDown():
		return offer.Refuse(offer.ReasonConditionFailed, "slave "+string(s.info.ID)+": was taken down by an operator")
	}
	return nil
}

var verbKinds = map[message.Verb]offer.OperationKind{message.VerbReserve: offer.OperationReserve, message.VerbUnreserve: offer.OperationUnreserve,
	message.VerbCreate: offer.OperationCreate, message.VerbDestroy: offer.OperationDestroy}
