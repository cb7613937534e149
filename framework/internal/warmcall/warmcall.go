// Package warmcall defines how a warm function call is written as a task. Package task makes and
// runs such tasks, and the launcher's core chooses their worker processes.
package warmcall

import (
	"bytes"
	"strings"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Worker is the function that a worker process runs, as offer.Executor.Function.
const Worker = "meros.worker"

// Is reports whether a task is a warm call. A worker that was given resources of its own is an
// ordinary executor: another copy of it would need more of them.
func Is(t *offer.Task) bool {
	return t.Executor != nil && t.Executor.Function == Worker && t.Executor.Resources.Empty()
}

// ChecksFields is the label that stands for an envelope with only envelope.Attempt.ChecksFields.
var ChecksFields = resource.Label{Key: "meros-checks-fields", Value: "true"}

// suspectSuffix ends the ID of a suspect's executor.
const suspectSuffix = "~crashed"

// MarkSuspect tells the launcher's core that a call has crashed a worker before, so that it runs apart
// from others. It leaves any other task as it is.
func MarkSuspect(t *offer.Task) {
	if Is(t) && len(t.Executor.ID)+len(suspectSuffix) <= offer.MaxID {
		t.Executor = new(*t.Executor)
		t.Executor.ID += suspectSuffix
	}
}

// IsSuspect reports whether a task has that mark.
func IsSuspect(t *offer.Task) bool {
	return Is(t) && strings.HasSuffix(string(t.Executor.ID), suspectSuffix)
}

// Join makes the Data of a call: the function's name, a line break and the input.
func Join(name string, input []byte) []byte {
	data := make([]byte, 0, len(name)+1+len(input))
	return append(append(append(data, name...), '\n'), input...)
}

// Split undoes Join.
func Split(data []byte) (name, input []byte) {
	name, input, _ = bytes.Cut(data, []byte{'\n'})
	return name, input
}
