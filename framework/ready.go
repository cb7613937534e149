package framework

import (
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// SetReady lets a task with offer.Discovery.AwaitReady into service discovery, or takes it out.
// The verdict is stored by the task's slave, so it outlives this session and the leading master.
// Calls take effect in order: a replacement that is set ready before the old task is killed enters
// discovery before the old task leaves. Repeating a verdict is harmless, and a master without
// service discovery is not sent any. Slave may be empty if the session has seen a status of the task.
func (s *Session) SetReady(task offer.TaskID, slave offer.SlaveID, ready bool) error {
	if err := validateID("set ready: task", string(task)); err != nil {
		return s.invalid(err)
	}
	return s.call(&message.SetReady{Task: task, Slave: slave, Ready: ready})
}

// ServesNames reports whether a master has notified this session that a slave has service discovery
// on.
func (s *Session) ServesNames() bool { return s.servesNames.Load() }
