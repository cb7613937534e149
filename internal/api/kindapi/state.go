package kindapi

import "strings"

// The results of Object.State.
const (
	Failing    = "failing"
	Deleting   = "deleting"
	Pending    = "pending" // no pass has handled the spec yet
	AwaitsData = "waiting" // no task starts on its empty volumes
	Reconciled = "reconciled"
)

// State describes the object in a word. It says nothing of the tasks.
func (o *Object) State() string {
	switch {
	case o.Deleting:
		return Deleting
	case o.Error != "":
		return Failing
	case o.Observed < o.Generation:
		return Pending
	case len(o.Empty) > 0:
		return AwaitsData
	}
	return Reconciled
}

// Summary is State with what the object waits for, or with the first line of its error.
func (o *Object) Summary() string {
	if o.State() == AwaitsData {
		return "waiting for its data"
	}
	line, _, _ := strings.Cut(o.Error, "\n")
	return strings.TrimSuffix(o.State()+": "+line, ": ")
}

// Condition describes the task in a word or two.
func (t *Task) Condition() string {
	switch {
	case t.Stopping:
		return "stopping"
	case t.Draining:
		return "draining"
	case t.Ready:
		return "ready"
	}
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(t.State, "TASK_"), "_", " "))
}
