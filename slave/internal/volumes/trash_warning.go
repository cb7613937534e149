package volumes

import (
	"fmt"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

// crowdedTasks are the live containers whose disk fitted only by counting the trash. The trash gives
// way as they write, but one large allocation fails before it can.
type crowdedTasks struct {
	mu          sync.Mutex
	containers  map[string]bool
	problem     offer.Problem // of the latest
	listedUntil time.Time     // when the problem ends, once no container is left
}

// WarnOfTrash reports that the trash holds space that a container has been promised. The problem lasts
// until message.ProblemEventTime after the last such container has ended, or the trash has become empty.
func (s *Set) WarnOfTrash(container string, need, free uint64) {
	c := &s.crowded
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.containers == nil {
		c.containers = map[string]bool{}
	}
	c.containers[container] = true

	c.problem = offer.Problem{Code: "trash-holds-space", Severity: offer.SeverityWarning,
		Message: fmt.Sprintf("has started a task with %d MiB of disk while %d MiB were free and the volumes' trash held %d MiB; "+
			"the task fails if it allocates its space at once", need>>20, free>>20, s.TrashBytes()>>20),
		Advice: "List the entries with meros volumes --trash. Save what you may need with meros volumes save ENTRY FILE, " +
			"and only then run: meros volumes purge ENTRY"}
	s.env.Report.SetProblem(c.problem)
}

// Ended notes the end of a container.
func (s *Set) Ended(container string) {
	c := &s.crowded
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.containers[container] {
		return
	}

	delete(c.containers, container)
	if len(c.containers) == 0 {
		c.listedUntil = s.env.Now().Add(message.ProblemEventTime)
		s.env.Report.PassingProblem(c.problem)
	}
}

// endTrashWarning is called when the trash has become empty, and so holds nobody's space.
func (s *Set) endTrashWarning() {
	c := &s.crowded
	c.mu.Lock()
	defer c.mu.Unlock()
	if isListed := len(c.containers) > 0 || s.env.Now().Before(c.listedUntil); !isListed {
		return
	}

	clear(c.containers)
	c.listedUntil = time.Time{}
	c.problem.Advice = `The trash is empty now. For the entries that were purged, search the slave's log for "purging a trash entry".`
	s.env.Report.PassingProblem(c.problem)
}
