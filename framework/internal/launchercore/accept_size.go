package launchercore

import "github.com/meros-project/meros/internal/core/message"

// maxAcceptBytes is the weight at which an accept takes no further task. A master forwards an accept
// only as a whole, so flow control needs small ones. The rest of the offer is offered again at once.
// The members of a group are not counted, since they must start together.
const maxAcceptBytes = 1 << 20

// weigh counts a task that was assigned to the slot.
func (s *slot) weigh(m *member) {
	if m.unit.group {
		return
	}
	s.weight += message.LaunchWeight(&m.task.Task)
	if wrap := m.unit.wrap; wrap != nil {
		s.weight += len(wrap(nil, s.build))
	}
}

func (s *slot) acceptFull() bool { return s.weight >= maxAcceptBytes }
