package batchhost

import (
	"context"

	"github.com/meros-project/meros/offer/access"
)

type checkerKey struct{}

// WithChecker gives a launcher's Run the checker of the server that serves its API. The launcher needs
// it outside requests too, for the runs of schedules.
func WithChecker(ctx context.Context, c *access.Checker) context.Context {
	return context.WithValue(ctx, checkerKey{}, c)
}

// CheckerOf returns the checker of WithChecker, or nil.
func CheckerOf(ctx context.Context) *access.Checker {
	c, _ := ctx.Value(checkerKey{}).(*access.Checker)
	return c
}
