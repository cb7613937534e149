package credentials

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

const (
	slaveHolderKind = "slave-holder" // by slave ID, each a slaveHolder
	removalKind     = "removal"      // by member ID, the address of a master that is being removed

	upkeepInterval = 500 * time.Millisecond
	pruneInterval  = 10 * time.Minute
	// pruneRetry follows a failed pruning, and failingAfter makes failures a problem.
	pruneRetry, failingAfter = 10 * time.Second, time.Minute
)

// Run applies the committed authority to this master's identity. While the master leads, it also
// stores a new authority, revokes removed nodes and deletes expired records.
func (s *Service) Run(ctx context.Context) {
	interval := pruneInterval
	if s.env.Identity.BuiltIn() {
		interval = upkeepInterval
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var checked endedCheck
	s.refuseEnded(&checked)
	for {
		table, changed := s.env.Items.Watch()
		if it, ok := table.Get(items.AuthorityKind, ""); ok && it.Version != s.adopted.Load() && s.env.Identity.BuiltIn() {
			var state ca.State
			if items.Get(table, items.AuthorityKind, "", &state) != nil {
				s.adopt(state)
			}
			s.adopted.Store(it.Version)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-tick.C:
		}
		s.refuseEnded(&checked)
		var err error
		if s.env.Leads() {
			err = s.upkeep(ctx)
		}
		if ctx.Err() != nil || !s.env.Leads() {
			err = nil
		}
		s.recordUpkeep(err)
	}
}

// HasAdoptedAuthority reports whether the revocations in the registry have taken effect.
func (s *Service) HasAdoptedAuthority() bool {
	it, stored := s.env.Items.Current().Get(items.AuthorityKind, "")
	return !stored || !s.env.Identity.BuiltIn() || it.Version == s.adopted.Load()
}

// An endedCheck is the state by which the open connections were last checked.
type endedCheck struct {
	table *registry.Items
	level uint32
}

func (s *Service) refuseEnded(last *endedCheck) {
	now := endedCheck{s.env.Items.Current(), s.env.Level()}
	loading := now.level == 0 // the check must be in place before the first records arrive
	if s.env.Identity.BuiltIn() && (loading || now != *last) {
		*last = now
		s.env.Identity.RefuseEnded(s.hasEnded)
	}
}

// upkeep prunes whatever else fails, because a step may fail for lack of room.
func (s *Service) upkeep(ctx context.Context) error {
	err := errors.Join(s.keepAuthority(ctx), s.env.ForgetLaterSlaves(ctx))
	pause := pruneInterval / 2
	if s.pruneError != nil {
		pause = pruneRetry
	}
	if time.Since(s.pruned) > pause {
		s.pruned = time.Now()
		s.pruneError = s.pruneExpired(ctx)
	}
	return errors.Join(err, s.pruneError)
}

// A failureStreak is a run of failed rounds of upkeep. It is zero after a success.
type failureStreak struct {
	first, last time.Time
	cause       string
}

func (s *Service) recordUpkeep(err error) {
	s.mu.Lock()
	earlier := s.failures
	s.failures = failureStreak{}
	if err != nil {
		s.failures = failureStreak{cmp.Or(earlier.first, time.Now()), time.Now(), err.Error()}
	}
	s.mu.Unlock()
	if err != nil && err.Error() != earlier.cause {
		s.env.Log.Warn("failed to update tokens and certificates; will try again", "err", err)
	}
}

func (s *Service) upkeepProblems() []mastercore.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.failures
	if f.last.Sub(f.first) < failingAfter {
		return nil
	}
	return []mastercore.Problem{{Problem: offer.Problem{Code: "credential-upkeep-failing", Kind: "cluster", Since: f.first,
		Message: "cannot update its tokens and certificates: " + strings.ReplaceAll(f.cause, "\n", "; "),
		Advice:  "Removed nodes may keep their certificates meanwhile. Remove the cause; the leader keeps trying."}}}
}

func (s *Service) keepAuthority(ctx context.Context) error {
	if !s.env.Identity.BuiltIn() {
		return nil
	}
	if err := s.storeAuthority(ctx); err != nil {
		return err
	}
	return errors.Join(s.recordOwnAddress(ctx), s.followMembers(ctx), s.recordUnlisted(ctx), s.storeSlaveHolders(ctx), s.endGoneSlaves(ctx),
		s.env.RevokeFormerMasters(ctx))
}

// AwaitsAuthority reports whether this master's registry still lacks the built-in authority. The initial
// policy comes with it, and until then a caller has the open rules of a cluster without one.
func (s *Service) AwaitsAuthority() bool {
	_, stored := s.env.Items.Current().Get(items.AuthorityKind, "")
	return s.env.Identity.BuiltIn() && !stored
}

// storeFirstAuthority does at once what the first upkeep of a new cluster would.
func (s *Service) storeFirstAuthority(ctx context.Context) error {
	if !s.AwaitsAuthority() {
		return nil
	}
	if !s.env.Leads() {
		return s.env.NotLeading()
	}
	return s.storeAuthority(ctx)
}

// storeAuthority commits this master's copy of the authority if the registry has none or an older
// one. That is so in a new cluster, and after a restore, which thus undoes no rotation or
// revocation.
func (s *Service) storeAuthority(ctx context.Context) error {
	s.storing.Lock()
	defer s.storing.Unlock()

	own, _ := s.env.Identity.State()
	if it, ok := s.env.Items.Current().Get(items.AuthorityKind, ""); ok && s.stored == [2]uint64{it.Version, uint64(own.Version)} {
		return nil // decoding it takes milliseconds with a long list of revoked certificates
	}
	var committed ca.State
	var version uint64
	if it := items.Get(s.env.Items.Current(), items.AuthorityKind, "", &committed); it != nil {
		version = it.Version
	}
	if committed.Version >= own.Version {
		s.stored = [2]uint64{version, uint64(own.Version)}
		return nil
	}
	changes := []registry.ItemChange{items.Put(items.AuthorityKind, "", version, own)}
	if version == 0 && !s.env.HasPolicy() {
		changes = append(changes, s.env.InitialPolicy()...)
	}
	if seed := s.env.Identity.Seed(); seed != nil {
		changes = append(changes, items.Put(items.HolderKind, seed.Founder.ID, registry.AnyVersion, seed.Founder))
		for _, h := range seed.Others {
			changes = append(changes, items.Put(items.HolderKind, h.ID, registry.AnyVersion, h))
		}
		for id, grant := range seed.Grants {
			changes = append(changes, items.Put(items.TokenKind, id, registry.AnyVersion, grant))
		}
	}
	if err := s.env.Items.Change(ctx, changes...); err != nil {
		return err
	}
	s.env.Log.Info("stored the CA in the registry", "fingerprint", own.Issuer())
	return nil
}
