package filecopies

import "context"

// maxCommits is how many commits of copies may be in flight.
const maxCommits = 256

// A gate is a read-write lock whose waiters can give up. Commits of copies share it, and the removal
// of a master closes it.
type gate struct{ slots, closing chan struct{} }

func newGate() gate { return gate{make(chan struct{}, maxCommits), make(chan struct{}, 1)} }

func acquire(ctx context.Context, semaphore chan struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (g gate) enter(ctx context.Context) error { return acquire(ctx, g.slots) }

func (g gate) leave() { <-g.slots }

// whileClosed calls f once all have left, and lets nobody enter until it returns.
func (g gate) whileClosed(ctx context.Context, f func() error) error {
	if err := acquire(ctx, g.closing); err != nil {
		return err
	}
	defer func() { <-g.closing }()

	for range maxCommits {
		if err := g.enter(ctx); err != nil {
			return err
		}
		defer g.leave()
	}
	return f()
}
