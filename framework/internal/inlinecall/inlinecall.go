// Package inlinecall lets a simulated cluster run the function that a task names. Outside such a
// test it holds nothing.
package inlinecall

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/meros-project/meros/offer"
)

// A Runner runs one attempt in this process, and returns its last status.
type Runner func(ctx context.Context, id offer.TaskID, envelope, input []byte) offer.Status

var (
	enabled atomic.Bool
	runners sync.Map // by the function's name
)

// Enable has Remember take effect from now on.
func Enable() { enabled.Store(true) }

// Remember is called when a task is made of a function.
func Remember(name string, run Runner) {
	if enabled.Load() {
		runners.Store(name, run)
	}
}

// Find returns the last function of this name that a task was made of, or nil.
func Find(name string) Runner {
	found, _ := runners.Load(name)
	run, _ := found.(Runner)
	return run
}

type programKey struct{}

// WithProgram returns a context in which a Runner acts as the program with this digest.
func WithProgram(ctx context.Context, digest string) context.Context {
	return context.WithValue(ctx, programKey{}, digest)
}

// Program returns the digest of WithProgram, or "".
func Program(ctx context.Context) string {
	digest, _ := ctx.Value(programKey{}).(string)
	return digest
}
