package credentials

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// currentMasters returns the masters' addresses and the elector's members, or nothing if the elector
// does not know those yet.
func (s *Service) currentMasters(ctx context.Context) (addresses []string, members []election.Member, err error) {
	if e, ok := s.env.Elector.(election.Membership); ok {
		if members, err = e.Members(ctx); err != nil || len(members) == 0 {
			return nil, nil, err
		}
	}
	addresses = []string{s.env.Address()}
	for _, member := range slices.Concat(members, s.env.Reporters()) {
		addresses = ca.Union(addresses, []string{member.Address})
	}
	slices.Sort(addresses)
	return addresses, members, nil
}

// publishMasters commits currentMasters to the authority, from which nodes and logins learn the
// addresses, and returns them.
func (s *Service) publishMasters(ctx context.Context) (addresses []string, members []election.Member, err error) {
	if addresses, members, err = s.currentMasters(ctx); len(addresses) == 0 {
		return nil, nil, err
	}
	own, _ := s.env.Identity.State()
	if slices.Equal(own.Masters, addresses) {
		return addresses, members, nil
	}
	isPresent := func(address string) bool { return slices.Contains(addresses, address) }
	if !slices.ContainsFunc(own.Masters, isPresent) { // restored elsewhere: its contacts are the original's too
		if err := s.env.Identity.ReplaceMasters(addresses); err != nil {
			return nil, nil, err
		}
	}
	return addresses, members, s.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		state.Masters = addresses
		return state.Next(time.Now()), nil
	})
}

// authorityForJoining returns the authority for a new node or login, which will dial the masters in
// it. In a snapshot that was restored elsewhere those are the original's, which trust the same CA
// and would take the node for their own. So the leader first publishes its own.
func (s *Service) authorityForJoining(ctx context.Context) (ca.State, error) {
	state, _, err := s.Authority()
	if err != nil || slices.Contains(state.Masters, s.env.Address()) {
		return state, err
	}
	if !s.env.Leads() {
		return state, s.env.NotLeading()
	}
	if _, _, err := s.publishMasters(ctx); err != nil {
		return state, err
	}
	if state, _, err = s.Authority(); err == nil && !slices.Contains(state.Masters, s.env.Address()) {
		err = offer.Refuse(offer.ReasonNotLeader, "the leader has not published the masters' addresses yet")
	}
	return state, err
}

// mastersForToken returns the addresses that a join token names. They include a master that has
// just joined, which the authority lists only after the next upkeep.
func (s *Service) mastersForToken(ctx context.Context, authority ca.State) []string {
	current, _, _ := s.currentMasters(ctx) // after an error, the authority's list will do
	return ca.Union(authority.Masters, current)
}

// IsUnpublished reports whether this master's credentials do not list it. Until they do, meros ca
// recover on its directory would ask other masters.
func (s *Service) IsUnpublished() bool {
	if !s.env.Identity.BuiltIn() {
		return false
	}
	own, _ := s.env.Identity.State() // not Masters, which is only the configured list on a replica
	return !slices.Contains(own.Masters, s.env.Address())
}

// followMembers publishes the masters' addresses, and revokes masters whose removal is complete.
func (s *Service) followMembers(ctx context.Context) error {
	addresses, members, err := s.publishMasters(ctx)
	if err != nil || len(addresses) == 0 {
		return err
	}
	ids := map[string]bool{}
	for _, member := range members {
		ids[member.ID] = true
	}
	isOwn := func(member election.Member) bool { return member.Address == s.env.Address() }
	leaving := len(members) > 0 && !slices.ContainsFunc(members, isOwn) // this leader has removed itself
	for removal := range s.env.Items.Current().OfKind(removalKind) {
		if ids[removal.Key] || leaving { // its successor must find the record, and revoke it
			continue
		}
		for _, h := range items.Decoded[ca.Holder](s.env.Items.Current(), items.HolderKind) {
			if h.Address == string(removal.Value) && slices.Contains(h.Groups, access.GroupMaster) && !slices.Contains(addresses, h.Address) {
				if err := s.Revoke(ctx, h, "the master was removed"); err != nil {
					return err
				}
			}
		}
		if address := string(removal.Value); !slices.Contains(addresses, address) {
			if err := s.bar(ctx, address); err != nil {
				return err
			}
		}
		if err := s.env.Items.Change(ctx, items.Delete(removal)); err != nil {
			return err
		}
	}
	return nil
}

// RemoveAndRevoke removes a master. It records the intent first, and followMembers does the
// revoking, because a leader that removes itself can commit nothing afterwards. A master that asks
// is replacing its own damaged state, and keeps its certificate.
func (s *Service) RemoveAndRevoke(ctx context.Context, e election.Membership, id string) error {
	caller, _ := access.PrincipalFrom(ctx)
	if !s.env.Identity.BuiltIn() || caller.In(access.GroupMaster) || !s.env.Leads() {
		return e.Remove(ctx, id)
	}
	members, err := e.Members(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(members, func(member election.Member) bool { return member.ID == id })
	if i < 0 {
		return e.Remove(ctx, id)
	}
	intent := registry.ItemChange{Kind: removalKind, Key: id, Version: registry.AnyVersion, Value: []byte(members[i].Address)}
	if err := s.env.Items.Change(ctx, intent); err != nil {
		return err
	}
	if err = e.Remove(ctx, id); err != nil && !errors.Is(err, election.ErrDeposed) {
		intent.Value = nil
		_ = s.env.Items.Change(ctx, intent) // one that is left has no effect while the master is a member
	}
	return err
}

// IsBarred reports whether an operator has removed or revoked the master at an address.
func IsBarred(table *registry.Items, members []election.Member, address string) bool {
	if slices.ContainsFunc(members, func(o election.Member) bool { return o.Address == address }) {
		return false
	}
	_, barred := table.Get(items.BarredKind, address)
	return barred || isBeingRemoved(table, address)
}

// isBeingRemoved reports whether followMembers has yet to finish the removal of an address.
func isBeingRemoved(table *registry.Items, address string) bool {
	for removal := range table.OfKind(removalKind) {
		if string(removal.Value) == address {
			return true
		}
	}
	return false
}

// bar keeps the secret from admitting an address. It does nothing on a master without a secret.
func (s *Service) bar(ctx context.Context, address string) error {
	if s.env.Identity.Replicas() == nil || address == "" {
		return nil
	}
	return s.env.Items.Change(ctx, items.Put(items.BarredKind, address, registry.AnyVersion, time.Now().UTC()))
}
