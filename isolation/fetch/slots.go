package fetch

import (
	"context"
	"slices"
	"sync"

	"github.com/meros-project/meros/offer"
)

// A tenant is whom a download is for. The framework alone does not say that, because one framework
// runs everybody's batch jobs.
type tenant struct {
	framework  offer.FrameworkID
	role, user string
}

// A share is the slots that one tenant holds and waits for.
type share struct {
	tenant
	held    int
	waiting []chan struct{} // oldest first; closing one grants it a slot
}

// slots is a fair queue that bounds the number of fetchers. A free slot goes to the tenant that
// holds the fewest, and tenants that hold equally many take turns.
type slots struct {
	total int

	mu     sync.Mutex
	shares []*share // least recently served first
}

// acquire waits for a slot, which the caller gives back with release.
func (q *slots) acquire(ctx context.Context, t tenant) (release func(), err error) {
	granted, leave := q.enqueue(t)
	select {
	case <-granted:
		return leave, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}

// enqueue asks for a slot. leave withdraws the request, or frees the slot if it was granted.
func (q *slots) enqueue(t tenant) (granted chan struct{}, leave func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.IndexFunc(q.shares, func(s *share) bool { return s.tenant == t })
	if i < 0 {
		i = len(q.shares)
		q.shares = append(q.shares, &share{tenant: t})
	}

	s := q.shares[i]
	granted = make(chan struct{})
	s.waiting = append(s.waiting, granted)
	q.grantFreeSlots()
	return granted, func() { q.leave(s, granted) }
}

func (q *slots) leave(s *share, request chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if i := slices.Index(s.waiting, request); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
	} else {
		s.held--
	}

	if s.held == 0 && len(s.waiting) == 0 {
		q.removeShare(s)
	}
	q.grantFreeSlots()
}

func (q *slots) removeShare(s *share) {
	q.shares = slices.DeleteFunc(q.shares, func(other *share) bool { return other == s })
}

func (q *slots) grantFreeSlots() {
	for s := q.nextShare(); s != nil; s = q.nextShare() {
		close(s.waiting[0])
		s.waiting = s.waiting[1:]
		s.held++

		q.removeShare(s)
		q.shares = append(q.shares, s)
	}
}

// nextShare returns the share that gets a slot now, or nil.
func (q *slots) nextShare() (next *share) {
	held := 0
	heldBy := map[offer.FrameworkID]int{}
	for _, s := range q.shares {
		held += s.held
		heldBy[s.framework] += s.held
	}
	if held == q.total {
		return nil
	}

	for _, s := range q.shares {
		eligible := len(s.waiting) > 0 && heldBy[s.framework] < q.frameworkLimit(s)
		if eligible && (next == nil || s.held < next.held) {
			next = s
		}
	}
	return next
}

// frameworkLimit returns how many slots a share's framework may hold, which leaves some for other
// frameworks. It is higher for a tenant's first slot, because a slow download keeps one for minutes.
func (q *slots) frameworkLimit(s *share) int {
	if s.held == 0 {
		return max(1, q.total*3/4)
	}
	return max(1, q.total/2)
}
