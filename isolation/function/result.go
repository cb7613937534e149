package function

import (
	"cmp"
	"fmt"
	"os"

	"github.com/meros-project/meros/internal/base/resultfile"
)

// MaxResult is the most bytes that Task.SetResult and Task.SetProgress accept.
const MaxResult = 62 << 10

// The limit is a literal for go doc. This compiles only while it equals its source.
const _ = uint(MaxResult-resultfile.MaxSize) + uint(resultfile.MaxSize-MaxResult)

// SetResult stores up to MaxResult bytes, which the framework receives as the Data of the task's
// last status, however the task ends. A later call replaces them.
func (t Task) SetResult(data []byte) error {
	if err := resultfile.WriteResult(t.resultDir(), t.Container, data); err != nil {
		return fmt.Errorf("set result: %w", err)
	}
	return nil
}

// SetProgress stores up to MaxResult bytes, which the framework receives as the Data of a
// TASK_RUNNING status. The slave looks once a second, and skips what a later call has replaced.
func (t Task) SetProgress(data []byte) error {
	if err := resultfile.WriteProgress(t.resultDir(), t.Container, data); err != nil {
		return fmt.Errorf("set progress: %w", err)
	}
	return nil
}

// RequireResult makes the task fail if its process exits before the next SetResult, even with
// status 0, as it does when the function calls os.Exit(0).
func (t Task) RequireResult() error { return t.SetResult([]byte(resultfile.Pending)) }

// resultDir returns the sandbox. t.Sandbox is the working directory, which offer.Task.WorkingDir
// may have moved.
func (t Task) resultDir() string { return cmp.Or(os.Getenv("MESOS_SANDBOX"), t.Sandbox) }
