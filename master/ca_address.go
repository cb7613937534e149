package master

import (
	"context"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/master/internal/items"
)

// recordOwnAddress updates the record of this master's certificate after its address has changed.
// Removing a master revokes the certificates that are recorded with its address.
func (m *Master) recordOwnAddress(ctx context.Context) error {
	leaf := m.pki.identity.Leaf()
	subject := ca.SubjectOf(leaf)
	var h ca.Holder
	it := items.Get(m.items.Current(), items.HolderKind, subject.ID, &h)
	if it == nil || h.Address == m.advertise {
		return nil
	}
	h.Address, h.Hosts = m.advertise, subject.Hosts
	if leaf.NotAfter.After(h.Expires) {
		h.Expires = leaf.NotAfter
	}
	return m.items.Change(ctx, items.Put(items.HolderKind, h.ID, it.Version, h))
}
