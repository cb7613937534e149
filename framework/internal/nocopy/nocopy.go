// Package nocopy lets our own frameworks skip the copy that public calls make of their arguments.
// The caller must never change those arguments afterwards.
package nocopy

import "context"

type contextKey struct{}

// Allow returns a context under which a launcher keeps the tasks of a request as they are.
func Allow(ctx context.Context) context.Context { return context.WithValue(ctx, contextKey{}, true) }

// Allowed reports whether ctx comes from Allow.
func Allowed(ctx context.Context) bool { return ctx.Value(contextKey{}) != nil }
