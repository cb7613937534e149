package master

import (
	"context"

	"github.com/meros-project/meros/internal/auth/ca"
)

// recordOwnAddress updates the record of this master's certificate after its address has changed.
// Removing a master revokes the certificates that are recorded with its address.
func (m *Master) recordOwnAddress(ctx context.Context) error {
	leaf := m.pki.identity.Leaf()
	subject := ca.SubjectOf(leaf)
	var h ca.Holder
	it := getItem(m.items(), holderKind, subject.ID, &h)
	if it == nil || h.Address == m.advertise {
		return nil
	}
	h.Address, h.Hosts = m.advertise, subject.Hosts
	if leaf.NotAfter.After(h.Expires) {
		h.Expires = leaf.NotAfter
	}
	return m.changeItems(ctx, putItem(holderKind, h.ID, it.Version, h))
}
