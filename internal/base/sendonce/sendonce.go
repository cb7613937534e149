// Package sendonce marks requests that must not be carried out twice, such as one that starts a run.
// The masters' client still repeats such a request while it has certainly had no effect, as during an
// election. Otherwise the client reports that the outcome is unknown.
package sendonce

import "context"

type key struct{}

// Mark returns the context for such a request.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// IsMarked reports whether ctx comes from Mark.
func IsMarked(ctx context.Context) bool { return ctx.Value(key{}) != nil }
