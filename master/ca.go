package master

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

type pkiState struct {
	identity *ca.Identity   // nil unless Config.TLS is from package pki
	joining  sync.Mutex     // so that joins do not compete for a token's uses
	swept    *registry.View // the last view that revokeGoneSlaves finished; runPKI only
	stored   [2]uint64      // versions of the item and of the identity's state that agreed; likewise

	mu       sync.Mutex
	slaves   map[offer.SlaveID]slaveHolder  // that are not yet in the registry
	unlisted map[string][]*x509.Certificate // by holder ID; see recordUnlisted
}

// authority returns the authority as committed, and the version of its item.
func (m *Master) authority() (ca.State, uint64, error) {
	var state ca.State
	if !m.pki.identity.BuiltIn() {
		return state, 0, offer.Refuse(offer.ReasonUnsupported, "this cluster does not use the built-in CA; see meros init")
	}
	it := items.Get(m.items.Current(), items.AuthorityKind, "", &state)
	if own, _ := m.pki.identity.State(); it == nil || state.Version < own.Version {
		return state, 0, offer.Refuse(offer.ReasonNotLeader, "the CA is not in this master's registry yet")
	}
	return state, it.Version, nil
}

// changeAuthority commits what change makes of the state, with other changes, and applies it here.
func (m *Master) changeAuthority(ctx context.Context, change func(ca.State) (ca.State, error), with ...registry.ItemChange) error {
	for attempt := 1; ; attempt++ {
		state, version, err := m.authority()
		if err == nil {
			state, err = change(state)
		}
		if err == nil {
			err = m.items.Change(ctx, append(slices.Clip(with), items.Put(items.AuthorityKind, "", version, state))...)
		}
		if err == nil {
			m.adopt(state)
			if ep := m.current.Load(); ep != nil { // or a shutdown now would forfeit the grace
				ep.running.saveIfDue(ctx, ep.forDuties)
			}
		}
		if !items.Conflicts(err) || attempt == 20 {
			return err
		}
	}
}

func (m *Master) adopt(state ca.State) {
	if err := m.pki.identity.Adopt(state); err != nil {
		m.log.Error("failed to save the CA to this master's credentials", "err", err)
	}
}

// CAStatus describes the built-in certificate authority. A follower's answer may lag.
func (m *Master) CAStatus() (pki.Status, error) {
	status := pki.Status{Certificates: []pki.Certificate{}}
	state, _, err := m.authority()
	if err != nil {
		return status, fmt.Errorf("master: %w", err)
	}
	roots, err := state.Authorities()
	if err != nil {
		return status, fmt.Errorf("master: read the CA: %w", err)
	}
	trusted := map[string]bool{}
	for _, root := range roots {
		a := pki.Authority{Fingerprint: ca.Fingerprint(root.RawSubjectPublicKeyInfo), Expires: root.NotAfter,
			PEM: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw}))}
		status.Authorities, trusted[a.Fingerprint] = append(status.Authorities, a), true
	}
	now := time.Now()
	for _, h := range items.Decoded[ca.Holder](m.items.Current(), items.HolderKind) {
		_, revoked := state.Revoked[h.ID]
		usable := now.Before(h.LastExpiry()) || !revoked && m.graceCovers(h)
		if usable && trusted[h.Issuer] {
			status.Certificates = append(status.Certificates, pki.Certificate{ID: h.ID, Principal: h.Principal, Groups: h.Groups,
				Address: h.Address, Issuer: h.Issuer, Expires: h.Expires, Revoked: revoked})
		}
	}
	return status, nil
}

// RotateCA creates a new signing key. Running nodes renew their certificates within seconds, and
// the old ones stay valid until RetireCA. Call it on the leader.
func (m *Master) RotateCA(ctx context.Context) error {
	err := m.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		if len(state.Roots) > 1 {
			return state, offer.Refuse(offer.ReasonInUse, "the previous authority is still trusted; retire it first")
		}
		return state.Rotate(m.pki.identity.Seal(), time.Now())
	})
	if err != nil {
		return fmt.Errorf("master: rotate the CA: %w", err)
	}
	m.log.Info("rotated the CA")
	return nil
}

// RetireCA stops trusting the authority that RotateCA replaced. It refuses with offer.ReasonInUse
// while a holder has not renewed, and leaves open connections alone. With force it locks such
// holders out, and closes every connection that was opened with an older certificate. With
// Config.Backups it first waits for a backup that has the new authority, and refuses if that fails;
// with force it waits for at most 5 s. Call it on the leader.
func (m *Master) RetireCA(ctx context.Context, force bool) error {
	if err := m.backups.AwaitRotation(ctx, force); err != nil {
		return fmt.Errorf("master: retire the previous CA: %w", err)
	}
	err := m.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		status, err := m.CAStatus()
		if err != nil {
			return state, err
		}
		if len(state.Roots) == 1 {
			return state, offer.Refuse(offer.ReasonInvalidField, "there is no previous authority; rotate first")
		}
		var behind []string
		issuer := state.Issuer()
		for _, c := range status.Certificates {
			if c.Issuer != issuer && !c.Revoked {
				behind = append(behind, strings.TrimSpace(fmt.Sprintf("%s %s %s", c.ID, c.Principal, c.Address)))
			}
		}
		if len(behind) > 0 && !force {
			return state, offer.Refuse(offer.ReasonInUse, fmt.Sprintf("certificates that have not been renewed since the rotation would be locked out: %d, such as %s",
				len(behind), strings.Join(behind[:min(len(behind), 5)], ", ")))
		}
		return state.Retire(force, time.Now()), nil
	})
	if err != nil {
		return fmt.Errorf("master: retire the previous CA: %w", err)
	}
	m.log.Info("retired the previous CA")
	return nil
}

// RevokeCertificate revokes every certificate of the holder with this ID, and closes its
// connections on all nodes. It refuses a master that is still a member: RemoveMember revokes that.
// Call it on the leader.
func (m *Master) RevokeCertificate(ctx context.Context, id string) error {
	fail := func(err error) error { return fmt.Errorf("master: revoke a certificate: %w", err) }
	state, _, err := m.authority()
	if err != nil {
		return fail(err)
	}
	var h ca.Holder
	if items.Get(m.items.Current(), items.HolderKind, strings.ToLower(id), &h) == nil {
		return fail(errUnlisted(id))
	}
	if slices.Contains(h.Groups, access.GroupMaster) && m.isMember(state, h) {
		const advice = "remove that master instead, or on ZooKeeper stop it first"
		return fail(offer.Refuse(offer.ReasonInUse, fmt.Sprintf("certificate %s: belongs to the master at %s; %s", h.ID, h.Address, advice)))
	}
	if slices.Contains(h.Groups, access.GroupMaster) && !slices.Contains(state.Masters, h.Address) {
		if err := m.replicas.bar(ctx, h.Address); err != nil {
			return fail(err)
		}
	}
	if err := m.revoke(ctx, h, "an operator asked"); err != nil {
		return fail(err)
	}
	return nil
}

// isMember reports whether h is the certificate of a present master, and not of an earlier one at
// the same address.
func (m *Master) isMember(state ca.State, h ca.Holder) bool {
	for _, other := range items.Decoded[ca.Holder](m.items.Current(), items.HolderKind) {
		if other.Address == h.Address && slices.Contains(other.Groups, access.GroupMaster) && other.Expires.After(h.Expires) {
			return false
		}
	}
	return slices.Contains(state.Masters, h.Address)
}

func (m *Master) revoke(ctx context.Context, h ca.Holder, why string) error {
	err := m.changeAuthority(ctx, func(state ca.State) (ca.State, error) {
		next, err := state.Revoke(h, time.Now())
		if err != nil {
			return state, offer.Refuse(offer.ReasonLimitReached, err.Error())
		}
		return next, nil
	})
	if err == nil {
		m.log.Info("revoked a certificate", "certificate", h.ID, "principal", h.Principal, "address", h.Address, "why", why)
	}
	return err
}
