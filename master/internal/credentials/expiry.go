package credentials

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
)

// Expired credentials are refused by the date. Their records age by running time too, so that they
// work again, or stay revoked, once a wrong clock is corrected.

const (
	// unknownLifetime stands in for that of a revoked certificate without a record.
	unknownLifetime = 30 * 24 * time.Hour
	// spareRevocations is the room in the list for which revocations are dropped by the date alone.
	spareRevocations = 100
)

// keepExpired returns the running time for which a token's record outlives it.
func keepExpired(g ca.Grant) time.Duration {
	switch g.Kind {
	case ca.KindSignIn:
		return signInTTL
	case ca.KindSession:
		return SessionTTL
	}
	return 7 * 24 * time.Hour
}

func (s *Service) pruneExpired(ctx context.Context) error {
	clock := s.env.Clock()
	if clock == nil {
		return s.env.NotLeading()
	}
	if err := s.pruneRevocations(ctx, clock); err != nil {
		return err
	}
	return s.env.Items.ChangeInBatches(ctx, expiredRecords(s.env.Items.Current(), clock))
}

// expiredRecords returns the deletions of old tokens and holders.
func expiredRecords(table *registry.Items, clock *Clock) (changes []registry.ItemChange) {
	cutoffFor := func(kind string) func(time.Duration) time.Time {
		const crowded = registry.MaxItemsOfKind / 4
		if len(slices.Collect(table.OfKind(kind))) > crowded {
			return func(time.Duration) time.Time { return time.Now() }
		}
		return clock.Cutoff
	}
	tokenCutoff := cutoffFor(items.TokenKind)
	for it, g := range items.Decoded[ca.Grant](table, items.TokenKind) {
		if g.Expires.Before(tokenCutoff(keepExpired(g))) {
			changes = append(changes, items.Delete(it))
		}
	}
	holderCutoff := cutoffFor(items.HolderKind)
	for it, h := range items.Decoded[ca.Holder](table, items.HolderKind) {
		mayBeValid := time.Since(h.LastExpiry()) < h.Lifetime // a master may have renewed locally meanwhile
		if !mayBeValid && h.LastExpiry().Before(holderCutoff(max(h.Lifetime, RenewalGrace))) {
			changes = append(changes, items.Delete(it))
		}
	}
	for it, used := range items.Decoded[slaveHolder](table, slaveHolderKind) {
		if _, ok := table.Get(items.HolderKind, used.Holder); !ok {
			changes = append(changes, items.Delete(it))
		}
	}
	return changes
}

// pruneRevocations drops the revocations that have outlived their certificates. It ends their holders
// first, so that no grace renews them.
func (s *Service) pruneRevocations(ctx context.Context, clock *Clock) error {
	if !s.env.Identity.BuiltIn() {
		return nil
	}
	state, _ := s.env.Identity.State()
	earliestFirst := slices.SortedFunc(maps.Keys(state.Revoked), func(a, b string) int { return cmp.Compare(state.Revoked[a], state.Revoked[b]) })
	var dropped []string
	var ends []registry.ItemChange
	for _, id := range earliestFirst {
		until := time.Unix(state.Revoked[id], 0)
		if until.After(time.Now()) {
			break
		}
		var h ca.Holder
		it := items.Get(s.env.Items.Current(), items.HolderKind, id, &h)
		lifetime := cmp.Or(h.Lifetime, unknownLifetime)
		outlived := until.Add(-lifetime).Before(clock.Cutoff(lifetime))
		needsRoom := len(state.Revoked)-len(dropped) > ca.MaxRevoked-spareRevocations
		if !outlived && !needsRoom {
			continue
		}
		dropped = append(dropped, id)
		if it != nil {
			h.Ended = true
			ends = append(ends, items.Put(items.HolderKind, id, it.Version, h))
		}
	}
	if err := s.env.Items.ChangeInBatches(ctx, ends); err != nil || len(dropped) == 0 {
		return err
	}
	return s.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		state = state.Next(time.Now())
		for _, id := range dropped {
			delete(state.Revoked, id)
		}
		return state, nil
	})
}
