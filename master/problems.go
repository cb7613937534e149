package master

import (
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer"
)

// problemState is what one master remembers for the list of problems, across leader epochs.
type problemState struct {
	mu     sync.Mutex
	events mastercore.ProblemEvents
}

// reportEvent lists a problem for offer.ProblemEventTime.
func (m *Master) reportEvent(p offer.Problem) {
	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	m.problems.events = m.problems.events.With(time.Now(), p)
}

// ownProblems returns what only this master knows. It must not wait for the disk or the network.
func (m *Master) ownProblems() (list []offer.Problem) {
	if e, ok := m.cfg.Election.(interface{ Problems() []offer.Problem }); ok {
		list = append(list, e.Problems()...)
	}
	m.problems.mu.Lock()
	defer m.problems.mu.Unlock()
	return append(list, m.problems.events.At(time.Now())...)
}
