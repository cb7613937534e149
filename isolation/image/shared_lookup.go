package image

import (
	"context"
	"sync"

	"github.com/meros-project/meros/offer"
)

// sharedLookups lets concurrent launches of an image share their requests to the registry.
type sharedLookups struct {
	mu     sync.Mutex
	queues map[lookupKey]*lookupQueue
}

// A lookupKey includes the policy, which decides whether an outage is an error.
type lookupKey struct {
	reference string
	policy    offer.PullPolicy
}

// A lookupQueue runs one lookup at a time.
type lookupQueue struct {
	callers, arrivals int // present, and in all; guarded by sharedLookups.mu

	turn     chan struct{} // a lock for the fields below, held during a lookup
	answered int           // the number of arrivals before the last complete lookup began
	digest   string
	err      error
}

// do returns the result of its own lookup, or of another that began after the call. One that began
// earlier could have missed a push.
func (s *sharedLookups) do(ctx context.Context, key lookupKey, lookup func() (digest string, err error)) (string, error) {
	q, arrival := s.join(key)
	defer s.leave(key, q)
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if arrival <= q.answered {
		return q.digest, q.err
	}
	s.mu.Lock()
	arrivals := q.arrivals
	s.mu.Unlock()
	digest, err := lookup()
	if ctx.Err() == nil { // one task's kill must not fail the others
		q.answered = arrivals
		q.digest, q.err = digest, err
	}
	return digest, err
}

func (s *sharedLookups) join(key lookupKey) (q *lookupQueue, arrival int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queues == nil {
		s.queues = map[lookupKey]*lookupQueue{}
	}
	if q = s.queues[key]; q == nil {
		q = &lookupQueue{turn: make(chan struct{}, 1)}
		s.queues[key] = q
	}
	q.callers++
	q.arrivals++
	return q, q.arrivals
}

func (s *sharedLookups) leave(key lookupKey, q *lookupQueue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q.callers--
	if q.callers == 0 {
		delete(s.queues, key)
	}
}
