package inlinecall

import "context"

type workerHostKey struct{}

// WithWorkerHost returns a context in which a worker's function connects to no slave. It gives its
// executor.Executor to host, and returns.
func WithWorkerHost(ctx context.Context, host func(executor any)) context.Context {
	return context.WithValue(ctx, workerHostKey{}, host)
}

// WorkerHost returns that of WithWorkerHost, or nil.
func WorkerHost(ctx context.Context) func(executor any) {
	host, _ := ctx.Value(workerHostKey{}).(func(any))
	return host
}
