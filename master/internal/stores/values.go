package stores

import (
	"context"
	"fmt"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/host/memory"
	"github.com/meros-project/meros/internal/storage/valuefiles"
)

// Values are a master's value files. It stops the master when one cannot be read, since a
// master that goes on without the value would differ from the others.
type Values struct {
	Files  *valuefiles.Files // nil without a directory
	failed chan error
}

// NewValues keeps all values in memory if dir is empty.
func NewValues(dir string, budget memory.Budget) *Values {
	v := &Values{failed: make(chan error, 1)}
	if dir != "" {
		v.Files = valuefiles.New(valuefiles.Config{Dir: dir, HotBytes: budget.Hot(), OnFailure: v.fail})
	}
	return v
}

// ScratchValues returns the files for a state that is restored. They have no names in dir.
func ScratchValues(dir string, budget int64) *valuefiles.Files {
	return valuefiles.New(valuefiles.Config{Dir: dir, HotBytes: memory.Detect(budget).Hot(), Unlink: true})
}

// Backing returns nil without a directory.
func (v *Values) Backing() kvtable.Backing {
	if v.Files == nil {
		return nil
	}
	return v.Files
}

func (v *Values) fail(err error) {
	select {
	case v.failed <- err:
	default:
	}
}

// Open removes what an earlier run has left, and returns the function that removes this run's files.
func (v *Values) Open() (remove func()) {
	if v.Files == nil {
		return func() {}
	}
	v.Files.RemoveStale()
	return v.Files.Close
}

// Watch returns the first failure, or nil when ctx ends.
func (v *Values) Watch(ctx context.Context) error {
	select {
	case err := <-v.failed:
		return fmt.Errorf("master: %w", err)
	case <-ctx.Done():
		return nil
	}
}
