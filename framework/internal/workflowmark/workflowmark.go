// Package workflowmark lets package task tell a launcher that a request submits a call of a workflow,
// or one with a generated ID. The marks are no fields of the task, because they must not change what
// makes an ID idempotent.
package workflowmark

import "context"

type contextKey struct{}

// Set returns a context under which a launcher marks the new calls of a request as workflows.
func Set(ctx context.Context) context.Context { return context.WithValue(ctx, contextKey{}, true) }

// IsSet reports whether ctx comes from Set.
func IsSet(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }

type randomIDKey struct{}

// SetRandomID returns a context under which a launcher does not remember the IDs of a request's new
// calls beyond their records.
func SetRandomID(ctx context.Context) context.Context {
	return context.WithValue(ctx, randomIDKey{}, true)
}

// HasRandomID reports whether ctx comes from SetRandomID.
func HasRandomID(ctx context.Context) bool { return ctx.Value(randomIDKey{}) != nil }
