package credentials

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

func (s *Service) noteIfUnlisted(chain []*x509.Certificate) {
	id := chain[0].Subject.SerialNumber
	if _, listed := s.env.Items.Current().Get(items.HolderKind, id); listed || !s.env.Leads() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unlisted == nil {
		s.unlisted = map[string][]*x509.Certificate{}
	}
	if len(s.unlisted) < maxUnlisted {
		s.unlisted[id] = chain
	}
}

func (s *Service) recordUnlisted(ctx context.Context) error {
	s.mu.Lock()
	unlisted := s.unlisted
	s.unlisted = nil
	s.mu.Unlock()
	var changes []registry.ItemChange
	for id, presented := range unlisted {
		chains, err := s.env.Identity.VerifyClient(presented) // another server may have passed it on
		if _, listed := s.env.Items.Current().Get(items.HolderKind, id); listed || err != nil || len(chains[0]) < 2 {
			continue
		}
		h := ca.Holder{Subject: ca.SubjectOf(presented[0]), Issuer: ca.Fingerprint(chains[0][1].RawSubjectPublicKeyInfo), Expires: presented[0].NotAfter}
		if !h.IsTransient() {
			s.env.Log.Info("recording a certificate that the registry did not list", "certificate", id, "principal", h.Principal)
			changes = append(changes, items.Put(items.HolderKind, id, 0, h))
		}
	}
	return s.env.Items.ChangeInBatches(ctx, changes)
}

// RevokeUnlistedCertificate implements Master.RevokeUnlistedCertificate.
func (s *Service) RevokeUnlistedCertificate(ctx context.Context, id string) error {
	id = strings.ToLower(id)
	if _, listed := s.env.Items.Current().Get(items.HolderKind, id); listed || !ca.IsID(id) {
		return s.RevokeCertificate(ctx, id)
	}
	h := ca.Holder{Subject: ca.Subject{ID: id}, Expires: time.Now().Add(ca.MaxLifetime)}
	if err := s.Revoke(ctx, h, "an operator asked"); err != nil {
		return fmt.Errorf("master: revoke a certificate: %w", err)
	}
	return nil
}

func errUnlisted(id string) error {
	return offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf(
		"certificate %.16q: does not exist in the registry; if it was issued after a restored snapshot, use meros ca revoke --unlisted ID", id))
}
