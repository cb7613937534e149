package credentials

import (
	"context"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// maxAttempts bounds the repeats of a conditional write that loses to others.
const maxAttempts = 20

// Authority returns the authority as committed, and the version of its item.
func (s *Service) Authority() (ca.State, uint64, error) {
	var state ca.State
	if !s.env.Identity.BuiltIn() {
		return state, 0, offer.Refuse(offer.ReasonUnsupported, "this cluster does not use the built-in CA; see meros init")
	}
	it := items.Get(s.env.Items.Current(), items.AuthorityKind, "", &state)
	if own, _ := s.env.Identity.State(); it == nil || state.Version < own.Version {
		return state, 0, offer.Refuse(offer.ReasonNotLeader, "the CA is not in this master's registry yet")
	}
	return state, it.Version, nil
}

// changeAuthority commits what change makes of the state, with other changes, and applies it here.
func (s *Service) changeAuthority(ctx context.Context, change func(ca.State) (ca.State, error), with ...registry.ItemChange) error {
	for attempt := 1; ; attempt++ {
		state, version, err := s.Authority()
		if err == nil {
			state, err = change(state)
		}
		if err == nil {
			err = s.env.Items.Change(ctx, append(slices.Clip(with), items.Put(items.AuthorityKind, "", version, state))...)
		}
		if err == nil {
			s.adopt(state)
			if clock := s.env.Clock(); clock != nil { // or a shutdown now would forfeit the grace
				clock.Save(ctx)
			}
		}
		if !items.Conflicts(err) || attempt == maxAttempts {
			return err
		}
	}
}

func (s *Service) adopt(state ca.State) {
	if err := s.env.Identity.Adopt(state); err != nil {
		s.env.Log.Error("failed to save the CA to this master's credentials", "err", err)
	}
}

// CAStatus implements Master.CAStatus.
func (s *Service) CAStatus() (pki.Status, error) {
	status := pki.Status{Certificates: []pki.Certificate{}}
	state, _, err := s.Authority()
	if err != nil {
		return status, fmt.Errorf("master: %w", err)
	}
	roots, err := state.Authorities()
	if err != nil {
		return status, fmt.Errorf("master: read the CA: %w", err)
	}
	for _, root := range roots {
		a := pki.Authority{Fingerprint: ca.Fingerprint(root.RawSubjectPublicKeyInfo), Expires: root.NotAfter,
			PEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))}
		status.Authorities = append(status.Authorities, a)
	}
	now := time.Now()
	trusted := trustedIssuers(state)
	departed := s.departedSlaves(s.env.Registry())
	for _, h := range items.Decoded[ca.Holder](s.env.Items.Current(), items.HolderKind) {
		_, revoked := state.Revoked[h.ID]
		usable := now.Before(h.LastExpiry()) || !revoked && s.graceCovers(h)
		if !usable || !trusted[h.Issuer] {
			continue
		}
		c := pki.Certificate{ID: h.ID, Principal: h.Principal, Groups: h.Groups, Token: h.Token,
			Address: h.Address, Issuer: h.Issuer, Expires: h.Expires, Revoked: revoked, Ended: h.Ended}
		if h.MayRenewExpired() { // never that of a master or an admin
			c.DepartedSlave = departed[h.ID]
		}
		status.Certificates = append(status.Certificates, c)
	}
	return status, nil
}

// RotateCA implements Master.RotateCA.
func (s *Service) RotateCA(ctx context.Context) error {
	err := s.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		if len(state.Roots) > 1 {
			return state, offer.Refuse(offer.ReasonInUse, "the previous authority is still trusted; retire it first")
		}
		return state.Rotate(s.env.Identity.Seal(), time.Now())
	})
	if err != nil {
		return fmt.Errorf("master: rotate the CA: %w", err)
	}
	s.env.Log.Info("rotated the CA")
	return nil
}

// RetireCA implements Master.RetireCA.
func (s *Service) RetireCA(ctx context.Context, force bool) error {
	var departed []string
	err := s.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		status, err := s.CAStatus()
		if err != nil {
			return state, err
		}
		if len(state.Roots) == 1 {
			return state, offer.Refuse(offer.ReasonInvalidField, "there is no previous authority; rotate first")
		}
		var behind []string
		departed = nil
		issuer := state.Issuer()
		for _, c := range status.Certificates {
			switch {
			case c.Issuer == issuer || c.Revoked || c.Ended:
			case c.DepartedSlave != "":
				departed = append(departed, c.DepartedSlave)
			default:
				behind = append(behind, strings.TrimSpace(fmt.Sprintf("%s %s %s", c.ID, c.Principal, c.Address)))
			}
		}
		if len(behind) > 0 && !force {
			return state, offer.Refuse(offer.ReasonInUse, fmt.Sprintf("certificates that have not been renewed since the rotation would be locked out: %d, such as %s; "+
				"start the nodes among them, and have each user run: meros ca renew; for a holder that will not return, run: meros ca revoke ID",
				len(behind), strings.Join(behind[:min(len(behind), 5)], ", ")))
		}
		return state.Retire(force, time.Now()), nil
	})
	if err != nil {
		return fmt.Errorf("master: retire the previous CA: %w", err)
	}
	s.env.Log.Info("retired the previous CA", "departed_slaves_locked_out", len(departed), "such_as", departed[:min(len(departed), 20)])
	return nil
}

// RevokeCertificate implements Master.RevokeCertificate.
func (s *Service) RevokeCertificate(ctx context.Context, id string) error {
	fail := func(err error) error { return fmt.Errorf("master: revoke a certificate: %w", err) }
	state, _, err := s.Authority()
	if err != nil {
		return fail(err)
	}
	var h ca.Holder
	if items.Get(s.env.Items.Current(), items.HolderKind, strings.ToLower(id), &h) == nil {
		return fail(errUnlisted(id))
	}
	if slices.Contains(h.Groups, access.GroupMaster) && s.isMember(state, h) {
		const advice = "remove that master instead, or on ZooKeeper stop it first"
		return fail(offer.Refuse(offer.ReasonInUse, fmt.Sprintf("certificate %s: belongs to the master at %s; %s", h.ID, h.Address, advice)))
	}
	if slices.Contains(h.Groups, access.GroupMaster) && !slices.Contains(state.Masters, h.Address) {
		if err := s.bar(ctx, h.Address); err != nil {
			return fail(err)
		}
	}
	if err := s.Revoke(ctx, h, "an operator asked"); err != nil {
		return fail(err)
	}
	return nil
}

// isMember reports whether h is the certificate of a present master, and not of an earlier one at
// the same address.
func (s *Service) isMember(state ca.State, h ca.Holder) bool {
	for _, other := range items.Decoded[ca.Holder](s.env.Items.Current(), items.HolderKind) {
		if other.Address == h.Address && slices.Contains(other.Groups, access.GroupMaster) && other.Expires.After(h.Expires) {
			return false
		}
	}
	return slices.Contains(state.Masters, h.Address)
}

// Revoke adds a holder to the list of revocations, which every node follows.
func (s *Service) Revoke(ctx context.Context, h ca.Holder, why string) error {
	err := s.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		next, err := state.Revoke(h, time.Now())
		if err != nil {
			return state, offer.Refuse(offer.ReasonLimitReached, err.Error())
		}
		return next, nil
	})
	if err == nil {
		s.env.Log.Info("revoked a certificate", "certificate", h.ID, "principal", h.Principal, "address", h.Address, "why", why)
	}
	return err
}
