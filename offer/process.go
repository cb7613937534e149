package offer

import (
	"fmt"
	"slices"
	"strings"
)

// An Rlimit is a resource limit of a task's processes, as setrlimit(2) sets it. math.MaxUint64 is unlimited.
type Rlimit struct {
	Name       string // core, fsize, memlock, nofile, nproc or stack
	Soft, Hard uint64
}

var rlimitNames = []string{"core", "fsize", "memlock", "nofile", "nproc", "stack"}

// ValidateProcess checks a task's WorkingDir and Rlimits.
func ValidateProcess(t *Task) error {
	if dir := t.WorkingDir; dir != "" && (dir[0] != '/' || len(dir) > MaxText || hasControl(dir)) {
		return fmt.Errorf("working directory %.80q: is not valid (allowed: an absolute path of at most %d bytes without control characters)", dir, MaxText)
	}
	for i, l := range t.Rlimits {
		switch {
		case !slices.Contains(rlimitNames, l.Name):
			return fmt.Errorf("rlimits[%d].name %.40q: is not known (allowed: %s)", i, l.Name, strings.Join(rlimitNames, ", "))
		case slices.ContainsFunc(t.Rlimits[:i], func(o Rlimit) bool { return o.Name == l.Name }):
			return fmt.Errorf("rlimits[%d].name %q: is listed twice (allowed: once)", i, l.Name)
		case l.Soft > l.Hard:
			return fmt.Errorf("rlimits[%d].soft %d: is above the hard limit (allowed: at most %d)", i, l.Soft, l.Hard)
		}
	}
	return nil
}
