//go:build !unix

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var errUnsupported = fmt.Errorf("tasks cannot run on %s (allowed: Linux or another Unix): %w", runtime.GOOS, errors.ErrUnsupported)

// A Runner cannot run containers on this system: Open fails, and the other methods do nothing.
type Runner struct{}

// New returns a Runner whose Open fails.
func New(Config) *Runner { return &Runner{} }

// Open implements isolation.Runner. It always fails.
func (*Runner) Open([]string, func(isolation.Event)) error { return errUnsupported }

// Try always fails.
func (*Runner) Try(context.Context, *isolation.Spec, isolation.Chain) (isolation.Event, error) {
	return isolation.Event{}, errUnsupported
}

// ResumePaused returns nil.
func (*Runner) ResumePaused() []int { return nil }

// Ready returns 0.
func (*Runner) Ready() int { return 0 }

// Start implements isolation.Runner.
func (*Runner) Start(*isolation.Spec, bool) {}

// Adopt implements isolation.Runner.
func (*Runner) Adopt(string) {}

// Kill implements isolation.Runner.
func (*Runner) Kill(string, bool) {}

// Update implements isolation.Runner.
func (*Runner) Update(string, resource.Resources, []offer.Limit) {}

// Renew implements isolation.Runner.
func (*Runner) Renew(string, time.Duration) {}

// Forget implements isolation.Runner.
func (*Runner) Forget(string) {}

// Close implements isolation.Runner.
func (*Runner) Close() error { return nil }

func runRole(string) {}
