package master

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer/access"
)

// Stall stops the leader's core until resume is called.
func (m *Master) Stall(ctx context.Context) (resume func()) {
	stalled, resumed := make(chan struct{}), make(chan struct{})
	m.current.Load().operate(ctx, "", message.Operate{Verb: message.VerbReactivate, Slave: "nobody"}, func(error) {
		close(stalled)
		<-resumed
	})
	<-stalled
	return func() { close(resumed) }
}

// Turns has each caller take as many turns for whole answers as it can without waiting, and keep them.
func (m *Master) Turns(ctx context.Context, callers ...access.Principal) []int {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	turns, taken := newAnswerTurns(), make([]int, len(callers))
	for i, p := range callers {
		r := (&http.Request{RemoteAddr: "192.0.2.1:1"}).WithContext(m.access.checker.Context(ctx, p, "", ""))
		for _, ok := turns.enter(r.Context(), r); ok; _, ok = turns.enter(r.Context(), r) {
			taken[i]++
		}
	}
	return taken
}
