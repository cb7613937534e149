package message

import (
	"github.com/meros-project/meros/internal/core/offercheck"
	"github.com/meros-project/meros/offer"
)

// ordinaryTask is the size up to which the number of launches bounds their bytes well enough.
const ordinaryTask = 2 << 10

// LaunchWeight is what a task counts against a window of launches: its bytes beyond those of an
// ordinary task, which therefore never fills one.
func LaunchWeight(t *offer.Task) int { return max(offercheck.SizeOfTask(t)-ordinaryTask, 0) }

// ordinaryStatus is ordinaryTask for the payload of a status.
const ordinaryStatus = 512

// StatusWeight is LaunchWeight for a status.
func StatusWeight(st *offer.Status) int {
	return max(PayloadSize(st)+offercheck.SizeOfResources(st.Limitation)-ordinaryStatus, 0)
}

// BestEffort reports whether a message is a user's own, whose delivery nobody has promised.
func BestEffort(m Message) bool {
	switch m := m.(type) {
	case *FromExecutor, *ExecutorMessage, *Relay:
		return true
	case *ToExecutor:
		return m.Task == "" // otherwise it is a signal
	}
	return false
}

// BulkSize is a cheap guess at the encoded size of a message that carries users' data, for sizing a
// buffer. It is zero for other messages.
func BulkSize(m Message) (n int) {
	switch m := m.(type) {
	case *Accept:
		for i := range m.Operations {
			n += bulkOfTasks(m.Operations[i].Tasks)
		}
	case *Launch:
		n = bulkOfTasks(m.Tasks)
	case *ExecutorLaunch:
		n = bulkOfTasks(m.Tasks)
	case *CommitStore:
		for _, changes := range m.Commits {
			for i := range changes {
				n += StoreChangeBytes + len(changes[i].Key) + len(changes[i].Value)
			}
		}
	case *Relay:
		n = len(m.Data)
	}
	return n
}

func bulkOfTasks(tasks []offer.Task) (n int) {
	const otherFields = 256
	for i := range tasks {
		n += otherFields + len(tasks[i].Data)
	}
	return n
}
