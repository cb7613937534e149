package kindapi

import "strings"

// The results of Object.State.
const (
	Failing    = "failing"
	Deleting   = "deleting"
	Pending    = "pending" // no pass has handled the spec yet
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
	}
	return Reconciled
}

// Summary is State with the first line of the error, if there is one.
func (o *Object) Summary() string {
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
