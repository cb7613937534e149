// Package callerslots limits what each caller holds for a time, such as streams and connections, by the
// caps of the access policy.
package callerslots

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A Counter counts the slots that callers hold, and keeps each caller to its access.Share. The zero
// value is ready. It is safe for concurrent use.
type Counter struct {
	// Requests means that the slots are for requests in flight, to which Cap.Streams does not apply.
	Requests bool
	// Connections means that Cap.Connections applies in place of Cap.Streams.
	Connections bool
	// PerTenant adds a joint limit for callers that have the same roles and no Cap.Streams. Together
	// they get more than one Share only while they hold fewer slots than are left for others.
	PerTenant bool

	mu       sync.Mutex
	all      int
	held     map[string]int
	byTenant map[string]int
}

// Take gives the caller one of limit slots, until it calls release once. What names them in the
// plural. The error is an *offer.Refusal with ReasonLimitReached, or wraps ErrUnavailable.
func (s *Counter) Take(ctx context.Context, what string, limit int) (release func(), err error) {
	t, err := access.TermsOf(ctx)
	if err != nil {
		return nil, err
	}
	own := t.Cap().Streams
	switch {
	case s.Requests:
		own = 0
	case s.Connections:
		if t.Allows(access.RegisterSlave, access.Object{}) { // all slaves may have the same name
			return func() {}, nil
		}
		own = t.Cap().Connections
	}
	share, key := t.Share(limit, own), t.Principal().Name
	tenant := s.tenantOf(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	tenantShare := max(share.Own, share.All-s.all)
	switch {
	case s.all >= share.All:
		return nil, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("too many %s are open (allowed: %d)", what, share.All))
	case s.held[key] >= share.Own:
		return nil, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("%s has too many %s open (allowed by the policy's caps: %d)", t.Principal(), what, share.Own))
	case tenant != "" && s.byTenant[tenant] >= tenantShare:
		return nil, offer.Refuse(offer.ReasonLimitReached, fmt.Sprintf("the tenant of %s has too many %s open (allowed at present, to leave room for others: %d; "+
			"an entry with streams in the policy's caps lifts this)", t.Principal(), what, tenantShare))
	case s.held == nil:
		s.held = map[string]int{}
		s.byTenant = map[string]int{}
	}
	s.all++
	s.held[key]++
	s.byTenant[tenant]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.all--
		decrement(s.held, key)
		decrement(s.byTenant, tenant)
	}, nil
}

// tenantOf returns the key of the caller's tenant, or "" if no joint limit applies.
func (s *Counter) tenantOf(t access.Terms) string {
	if !s.PerTenant || !t.Capped() || t.Cap().Streams > 0 {
		return ""
	}
	return strings.Join(t.Roles(), ",")
}

func decrement(counts map[string]int, key string) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// Len returns how many slots are taken.
func (s *Counter) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.all
}
