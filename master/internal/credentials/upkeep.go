package credentials

import (
	"context"
	"errors"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
)

const (
	slaveHolderKind = "slave-holder" // by slave ID, each a slaveHolder
	removalKind     = "removal"      // by member ID, the address of a master that is being removed

	upkeepInterval = 500 * time.Millisecond
	pruneInterval  = 10 * time.Minute
	// goneGrace lets a slave that was marked gone hear of it before its connection is closed.
	goneGrace = 2 * time.Second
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
	var adopted uint64
	var pruned time.Time
	for {
		table, changed := s.env.Items.Watch()
		if it, ok := table.Get(items.AuthorityKind, ""); ok && it.Version != adopted && s.env.Identity.BuiltIn() {
			var state ca.State
			adopted = it.Version
			if items.Get(table, items.AuthorityKind, "", &state) != nil {
				s.adopt(state)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-tick.C:
		}
		if !s.env.Leads() {
			continue
		}
		err := errors.Join(s.keepAuthority(ctx), s.env.ForgetLaterSlaves(ctx))
		if err == nil && time.Since(pruned) > pruneInterval/2 {
			pruned, err = time.Now(), s.pruneExpired(ctx)
		}
		if err != nil && ctx.Err() == nil && s.env.Leads() {
			s.env.Log.Warn("failed to update tokens and certificates; will try again", "err", err)
		}
	}
}

func (s *Service) keepAuthority(ctx context.Context) error {
	if !s.env.Identity.BuiltIn() {
		return nil
	}
	if err := s.storeAuthority(ctx); err != nil {
		return err
	}
	return errors.Join(s.recordOwnAddress(ctx), s.followMembers(ctx), s.recordUnlisted(ctx), s.storeSlaveHolders(ctx), s.revokeGoneSlaves(ctx),
		s.env.RevokeFormerMasters(ctx))
}

// storeAuthority commits this master's copy of the authority if the registry has none or an older
// one. That is so in a new cluster, and after a restore, which thus undoes no rotation or
// revocation.
func (s *Service) storeAuthority(ctx context.Context) error {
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
