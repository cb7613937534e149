package batchhost

import "context"

type levelKey struct{}

// WithLevelCheck gives a request the function that refuses it if some master is of release 3 or older.
// Such a master could not read the job's record, and would run no job at all if it became the leader.
func WithLevelCheck(ctx context.Context, check func(context.Context) error) context.Context {
	return context.WithValue(ctx, levelKey{}, check)
}

// CheckLevel calls the function of WithLevelCheck, if there is one.
func CheckLevel(ctx context.Context) error {
	if check, ok := ctx.Value(levelKey{}).(func(context.Context) error); ok {
		return check(ctx)
	}
	return nil
}
