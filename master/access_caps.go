package master

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// takeConn counts a connection against the cap of the caller that ctx belongs to.
func (m *Master) takeConn(ctx context.Context) (release func(), err error) {
	return m.access.conns.Take(ctx, "connections", m.cfg.MaxConns)
}

// admitHTTPConn is takeConn for an authenticated request's connection. When it is not ok, it has
// answered the request. Otherwise call done after the answer.
func (m *Master) admitHTTPConn(w http.ResponseWriter, r *http.Request) (done func(), ok bool) {
	// For a peer without rights, onbehalf.Principal fails if the request has been marked.
	// Authentication has already refused that header from any sender that is not trusted with it.
	_, _, errActing := onbehalf.Principal(r, access.Principal{}, "")
	fromFollower := errActing != nil && r.Header.Get(forwardedBy) != ""
	if fromFollower && mayShareConn(r) {
		return httpguard.AdmitRequest(w, r, &m.access.conns, m.cfg.MaxConns)
	}
	return func() {}, httpguard.AdmitConnection(w, r, &m.access.conns, m.cfg.MaxConns)
}

// refusalOf converts an error of callerslots.Counter.Take.
func refusalOf(err error) *offer.Refusal {
	if refusal, ok := errors.AsType[*offer.Refusal](err); ok {
		return refusal
	}
	return offer.Refuse(offer.ReasonLimitReached, err.Error())
}

// answerTurns bound the answers that are built whole, for callers with a name.
type answerTurns struct{ all, tenants *transport.Limit }

func newAnswerTurns() answerTurns {
	return answerTurns{transport.NewLimit(maxAnswers, maxAnswers), transport.NewLimit(maxAnswers-1, maxAnswers/4)}
}

// enter waits for a turn. A tenant first waits within its share, so that its slow readers delay
// only itself.
func (a answerTurns) enter(ctx context.Context, r *http.Request) (leave func(), ok bool) {
	if terms, _ := access.TermsOf(ctx); !terms.Capped() {
		return a.all.Enter(ctx, r.RemoteAddr)
	}
	leaveShare, ok := a.tenants.Enter(ctx, fmt.Sprintf("%x", callerName(r))) // a name may look like an address
	if !ok {
		return nil, false
	}
	leaveAll, ok := a.all.Enter(ctx, r.RemoteAddr)
	if !ok {
		leaveShare()
		return nil, false
	}
	return func() { leaveAll(); leaveShare() }, true
}

const (
	// recountNames is how often a principal's service names are read from the core, at most.
	recountNames = time.Second
	// nameSettles is how long an admitted name counts although no view shows it.
	nameSettles = 5 * time.Second
)

// heldNames are the service names of some frameworks.
type heldNames struct {
	mu      sync.Mutex
	seen    map[string]time.Time // when each was last admitted; zero if only a view had it
	counted time.Time
	served  bool // slaves give them virtual IPs
}

// jointNames is the key in epoch.serviceNames for all frameworks but Marathon and Chronos.
type jointNames struct{}

// lockNames returns the names under a key of epoch.serviceNames, locked and up to date.
func (ep *epoch) lockNames(ctx context.Context, key any, of func(*offer.Framework) bool) *heldNames {
	found, _ := ep.serviceNames.LoadOrStore(key, &heldNames{seen: map[string]time.Time{}})
	h := found.(*heldNames)
	h.mu.Lock()
	if time.Since(h.counted) < recountNames {
		return h
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	maps.DeleteFunc(h.seen, func(_ string, at time.Time) bool { return time.Since(at) > nameSettles })
	v := ep.readView(ctx)
	for held := range v.ServiceNamesOf(of) {
		if _, ok := h.seen[held]; !ok {
			h.seen[held] = time.Time{}
		}
	}
	h.counted, h.served = time.Now(), v.ServesNames()
	return h
}

func (h *heldNames) wouldExceed(most int, name string) bool {
	_, held := h.seen[name]
	return !held && len(h.seen) >= most
}

// checkServiceName refuses a task whose service name would be one more than the principal, or all
// tenants together, may have.
func (ep *epoch) checkServiceName(ctx context.Context, terms access.Terms, principal string, o access.Object, t *offer.Task) error {
	if t.Discovery == nil {
		return nil
	}
	name, _ := t.Service()
	most := terms.OwnServiceNames()
	if name == "" || most == 0 {
		return nil
	}
	own := ep.lockNames(ctx, principal, func(f *offer.Framework) bool { return f.Principal == principal })
	defer own.mu.Unlock()
	if own.wouldExceed(most, name) {
		return terms.Deny(ctx, access.RunAs, o, fmt.Sprintf("its tasks have %d other service names than %q (allowed by the policy's caps: %d)", len(own.seen), name, most))
	}
	if _, most := terms.JointServiceNames(); most > 0 && own.served {
		all := ep.lockNames(ctx, jointNames{}, func(f *offer.Framework) bool { return !frameworknames.SharesTasks(f.Name) })
		defer all.mu.Unlock()
		if all.wouldExceed(most, name) {
			return terms.Deny(ctx, access.RunAs, o, fmt.Sprintf("there are %d other service names than %q (allowed for all tenants together: %d)", len(all.seen), name, most))
		}
		all.seen[name] = time.Now()
	}
	own.seen[name] = time.Now()
	return nil
}
