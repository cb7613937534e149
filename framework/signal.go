package framework

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// Signal sends a Unix signal to a running task of a command or a function. It is not confirmed: it
// is lost if the task does not run yet, or if its slave or the master is away.
func (s *Session) Signal(task offer.TaskID, slave offer.SlaveID, signal offer.Signal) error {
	if err := validateID("signal: task", string(task)); err != nil {
		return s.invalid(err)
	}
	if err := validateID("signal: slave", string(slave)); err != nil {
		return s.invalid(err)
	}
	if err := signal.Validate(); err != nil {
		return s.invalid(offer.Refuse(offer.ReasonInvalidField, err.Error()))
	}
	return s.call(&message.ToExecutor{Slave: slave, Task: task, Signal: signal})
}
