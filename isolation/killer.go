package isolation

import (
	"context"
	"errors"
	"fmt"
)

// A Killer reliably ends every process in a container, including those that ignore signals, have
// left their session or fork faster than they can be killed.
type Killer interface {
	// Kill returns once no process of the container is left, quickly if there was none. The error
	// names the processes that did not end in time. It may be called at any time after Prepare,
	// concurrently with any method but Cleanup, and repeatedly. An unknown container is not an
	// error.
	Kill(ctx context.Context, container string) error
}

// Kill implements Killer. It calls every isolator, even after an error.
func (c Chain) Kill(ctx context.Context, container string) error {
	var errs []error
	for _, iso := range c {
		if k, ok := iso.(Killer); ok {
			if err := k.Kill(ctx, container); err != nil {
				errs = append(errs, fmt.Errorf("isolator %s: kill: %w", iso.Name(), err))
			}
		}
	}
	return errors.Join(errs...)
}
