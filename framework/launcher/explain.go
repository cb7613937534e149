package launcher

import (
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/offer"
)

// Waiting returns at most limit tasks that wait for a slave, the most urgent first, each with the
// reason. Like Explain it knows nothing on a stand-by instance. With Config.Store it
// sees only the head of a long queue; see [Launcher.List].
func (l *Launcher) Waiting(limit int) []Waiting {
	l.mu.Lock()
	defer l.mu.Unlock()
	return plain.Clone(l.core.Waiting(limit))
}

// Explain says why a task waits for a slave. It returns false if the task does not, or is unknown.
func (l *Launcher) Explain(task offer.TaskID) (Waiting, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ld := l.leader(); ld.serving() {
		if why, state := ld.queue.Why(string(task)); why != "" && state == job.Waiting {
			return Waiting{Task: task, Why: why}, true
		}
	}
	w, waits := l.core.Explain(task)
	return plain.Clone(w), waits
}
