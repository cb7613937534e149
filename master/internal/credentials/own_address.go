package credentials

import (
	"context"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/master/internal/items"
)

// recordOwnAddress updates the record of this master's certificate after its address has changed.
// Removing a master revokes the certificates that are recorded with its address.
func (s *Service) recordOwnAddress(ctx context.Context) error {
	leaf := s.env.Identity.Leaf()
	subject := ca.SubjectOf(leaf)
	var h ca.Holder
	it := items.Get(s.env.Items.Current(), items.HolderKind, subject.ID, &h)
	if it == nil || h.Address == s.env.Address() {
		return nil
	}
	h.Address, h.Hosts = s.env.Address(), subject.Hosts
	if leaf.NotAfter.After(h.Expires) {
		h.Expires = leaf.NotAfter
	}
	return s.env.Items.Change(ctx, items.Put(items.HolderKind, h.ID, it.Version, h))
}
