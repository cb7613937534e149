package slave

import (
	"context"
	"time"

	"github.com/meros-project/meros/internal/core/slavecore"
)

// viewTimeout is how long a query waits for the core.
const viewTimeout = 5 * time.Second

// askCore calls look on the loop's goroutine, the only one that may touch the core. It returns
// false if ctx ends first, or if the slave is not running.
func askCore[T any](ctx context.Context, s *Slave, look func(*slavecore.Core) T) (answer T, ok bool) {
	if s.serving.Load() == nil {
		return answer, false
	}
	found := make(chan T, 1)
	select {
	case s.queries <- func() { found <- look(s.core.(*slavecore.Core)) }:
	case <-ctx.Done():
		return answer, false
	}
	s.loop.Complete(slavecore.Tick{})
	select {
	case answer = <-found:
		return answer, true
	case <-ctx.Done():
	case <-s.loop.Done():
	}
	return answer, false
}

// answerOneQuery serves at most one askCore call between two batches, so that queries cannot starve
// events.
func (s *Slave) answerOneQuery() {
	select {
	case look := <-s.queries:
		look()
	default:
	}
}

// view returns a snapshot of the core's state, or nil if the core does not answer.
func (s *Slave) view(ctx context.Context) *slavecore.View {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	v, _ := askCore(ctx, s, (*slavecore.Core).View)
	return v
}
