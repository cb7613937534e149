package master

import (
	"context"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
)

// A certificate that was issued after a snapshot is valid after a restore, but the registry has no
// record of it. The leader records it when it is next used.

const maxUnlisted = 1024 // that wait to be recorded

func (m *Master) noteIfUnlisted(chain []*x509.Certificate) {
	id := chain[0].Subject.SerialNumber
	if _, listed := m.items.Current().Get(items.HolderKind, id); listed || m.current.Load() == nil {
		return
	}
	m.pki.mu.Lock()
	defer m.pki.mu.Unlock()
	if m.pki.unlisted == nil {
		m.pki.unlisted = map[string][]*x509.Certificate{}
	}
	if len(m.pki.unlisted) < maxUnlisted {
		m.pki.unlisted[id] = chain
	}
}

func (m *Master) recordUnlisted(ctx context.Context) error {
	m.pki.mu.Lock()
	unlisted := m.pki.unlisted
	m.pki.unlisted = nil
	m.pki.mu.Unlock()
	var changes []registry.ItemChange
	for id, presented := range unlisted {
		chains, err := m.pki.identity.VerifyClient(presented) // another server may have passed it on
		if _, listed := m.items.Current().Get(items.HolderKind, id); listed || err != nil || len(chains[0]) < 2 {
			continue
		}
		h := ca.Holder{Subject: ca.SubjectOf(presented[0]), Issuer: ca.Fingerprint(chains[0][1].RawSubjectPublicKeyInfo), Expires: presented[0].NotAfter}
		if !h.IsTransient() {
			m.log.Info("recording a certificate that the registry did not list", "certificate", id, "principal", h.Principal)
			changes = append(changes, items.Put(items.HolderKind, id, 0, h))
		}
	}
	return m.items.ChangeInBatches(ctx, changes)
}

// RevokeUnlistedCertificate is RevokeCertificate for an ID that CAStatus may not list, because the
// certificate was issued after the snapshot that the cluster was restored from.
func (m *Master) RevokeUnlistedCertificate(ctx context.Context, id string) error {
	id = strings.ToLower(id)
	if _, listed := m.items.Current().Get(items.HolderKind, id); listed || !ca.IsID(id) {
		return m.RevokeCertificate(ctx, id)
	}
	h := ca.Holder{Subject: ca.Subject{ID: id}, Expires: time.Now().Add(ca.MaxLifetime)}
	if err := m.revoke(ctx, h, "an operator asked"); err != nil {
		return fmt.Errorf("master: revoke a certificate: %w", err)
	}
	return nil
}

func errUnlisted(id string) error {
	return offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf(
		"certificate %.16q: does not exist in the registry; if it was issued after a restored snapshot, use meros ca revoke --unlisted ID", id))
}
