package credentials

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// refusedJoinMemory is how long a refusal stays listed. The refused slave exits, and may not try again.
const refusedJoinMemory = time.Hour

// unknownToken stands for the IDs of all tokens without a record. Anyone can make one up, so it is
// only a notice.
const unknownToken = "unknown"

// refusedJoins remembers the tokens with which slaves have failed to join, since no other list has
// those slaves. It is safe for concurrent use.
type refusedJoins struct {
	mu      sync.Mutex
	byToken map[string]refusedJoin
}

type refusedJoin struct {
	grant       ca.Grant // zero for unknownToken
	first, last time.Time
}

// add follows a refusal. It ignores one that the token does not explain.
func (r *refusedJoins) add(table *registry.Items, text string, now time.Time) {
	token, err := ca.ParseToken(text)
	if err != nil {
		return
	}
	id := token.ID
	var g ca.Grant
	switch {
	case items.Get(table, items.TokenKind, id, &g) == nil || !g.Matches(token):
		id, g = unknownToken, ca.Grant{}
	case !slices.Contains(g.Groups, access.GroupSlave), g.Uses > 0 && now.Before(g.Expires):
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.prune(table, now)
	if old, listed := r.byToken[id]; listed {
		r.byToken[id] = refusedJoin{g, old.first, now}
	} else if len(r.byToken) < offer.MaxProblems {
		r.byToken[id] = refusedJoin{g, now, now}
	}
}

// forget follows a join, which shows that the principal has a working token.
func (r *refusedJoins) forget(principal string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byToken, func(_ string, j refusedJoin) bool { return j.grant.Principal == principal })
}

// prune drops old refusals, and those of revoked tokens. It requires mu.
func (r *refusedJoins) prune(table *registry.Items, now time.Time) {
	maps.DeleteFunc(r.byToken, func(id string, j refusedJoin) bool {
		_, exists := table.Get(items.TokenKind, id)
		return now.Sub(j.last) >= refusedJoinMemory || !exists && id != unknownToken
	})
}

func (r *refusedJoins) problems(table *registry.Items, now time.Time) (list []mastercore.Problem) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.prune(table, now)
	for _, id := range slices.Sorted(maps.Keys(r.byToken)) {
		list = append(list, mastercore.Problem{Problem: r.byToken[id].problem(id)})
	}
	return list
}

func (j refusedJoin) problem(id string) offer.Problem {
	p := offer.Problem{Code: "join-refused", Severity: offer.SeverityWarning, Kind: items.TokenKind, Subject: id, Since: j.first}
	switch {
	case id == unknownToken:
		p.Severity, p.Message = offer.SeverityInfo, "was refused to a node that tried to join; it may be revoked, or long expired"
		p.Advice = "If a slave of yours is missing, give it a token from: meros token create --join --group slave"
		return p
	case j.grant.Uses == 0:
		p.Message = "is used up, so a slave could not join"
	default:
		p.Message = "has expired, so a slave could not join"
	}

	holder := ca.Holder{Subject: ca.Subject{Principal: j.grant.Principal, Groups: j.grant.Groups}}
	p.Advice = "To keep the slave out, run meros token revoke " + id + ". Otherwise make a new token, with --uses and --ttl if many slaves share it: " +
		joinTokenCommand(holder)
	return p
}
