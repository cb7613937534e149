// Package workflowmark lets package task tell a launcher that a request submits a call of a workflow.
// The mark is no field of the task, because it must not change what makes an ID idempotent.
package workflowmark

import "context"

type contextKey struct{}

// Set returns a context under which a launcher marks the new calls of a request as workflows.
func Set(ctx context.Context) context.Context { return context.WithValue(ctx, contextKey{}, true) }

// IsSet reports whether ctx comes from Set.
func IsSet(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }
