package ca

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/meros-project/meros/offer/access"
)

const (
	rootLifetime = 10 * 365 * 24 * time.Hour
	// maxChain is how many rotations a peer may miss and still verify a certificate, plus one.
	maxChain = 8
)

// MaxRevoked keeps a State within one registry item. Only a test lowers it, before it starts a node.
var MaxRevoked = 3000

// A State is the authority at one moment. It is a stored format, and immutable: its methods return
// changed copies.
type State struct {
	// Version grows with each change. It follows the clock, so that it does not repeat after the
	// registry was restored from an older snapshot.
	Version int64 `json:"version"`
	// Roots are the trusted certificates in DER. The last one signs; a first one awaits retirement.
	Roots [][]byte `json:"roots"`
	// Chain follows each certificate: every authority signed by its predecessor, newest first.
	Chain [][]byte `json:"chain"`
	// Revoked maps a holder's ID to the Unix time at which its last certificate expires.
	Revoked map[string]int64 `json:"revoked,omitempty"`
	// Purged is the Version of the last retirement that closed the retired authority's connections.
	Purged int64 `json:"purged,omitempty"`
	// Masters are the masters' addresses.
	Masters []string `json:"masters"`
	// SealedKey is the signing key, encrypted with the seal that only masters have. That keeps it out
	// of snapshots, recordings and ZooKeeper.
	SealedKey []byte `json:"sealed_key,omitempty"`
}

// A Seal is the AES-256 key that protects the signing key.
type Seal []byte

// NewSeal draws a seal.
func NewSeal() Seal {
	seal := make(Seal, 32)
	_, _ = rand.Read(seal) // never fails
	return seal
}

func (s Seal) cipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(s)
	if err != nil {
		return nil, errors.New("the CA key is sealed, and only a master's credentials can unseal it")
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func newKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// Next returns a copy with a higher version.
func (s State) Next(now time.Time) State {
	s.Version = max(s.Version+1, now.UnixMicro())
	s.Revoked = maps.Clone(s.Revoked)
	return s
}

// Rotate returns the state with a new signing key. On the zero State it creates the first authority.
// The name constraints stay.
func (s State) Rotate(seal Seal, now time.Time) (State, error) {
	var permitted []string
	if roots, err := s.Authorities(); err == nil {
		permitted = permittedBy(roots[len(roots)-1])
	}
	return s.rotate(seal, now, permitted)
}

func (s State) rotate(seal Seal, now time.Time, permitted []string) (State, error) {
	key, err := newKey()
	if err != nil {
		return s, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "Meros CA " + randomHex(4)}, NotBefore: now.Add(-backdate),
		NotAfter: now.Add(rootLifetime), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	if roots, err := s.Authorities(); err == nil { // so that a clock that is ahead locks nobody out
		template.NotBefore = roots[len(roots)-1].NotBefore
	}
	if err := constrain(template, permitted); err != nil {
		return s, err
	}
	root, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return s, err
	}
	link := root
	if len(s.Roots) > 0 {
		previous, previousKey, err := s.signer(seal)
		if err != nil {
			return s, err
		}
		if link, err = x509.CreateCertificate(rand.Reader, template, previous, key.Public(), previousKey); err != nil {
			return s, err
		}
	}
	plain, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		return s, err
	}
	aead, err := seal.cipher()
	if err != nil {
		return s, err
	}
	s = s.Next(now)
	s.SealedKey = aead.Seal(nil, nil, plain, root)
	s.Roots = slices.Concat(s.Roots, [][]byte{root})
	s.Chain = slices.Concat([][]byte{link}, s.Chain[:min(len(s.Chain), maxChain-1)])
	return s, nil
}

// Retire returns the state in which only the signing authority is trusted. Open connections stay unless
// purge is set, because a framework without a failover timeout loses its tasks with its connection.
func (s State) Retire(purge bool, now time.Time) State {
	if s = s.Next(now); purge {
		s.Purged = s.Version
	}
	s.Roots = s.Roots[len(s.Roots)-1:]
	return s
}

// Revoke returns the state in which a holder is revoked.
func (s State) Revoke(h Holder, now time.Time) (State, error) {
	s = s.Next(now)
	if _, listed := s.Revoked[h.ID]; !listed && len(s.Revoked) >= MaxRevoked {
		return s, fmt.Errorf("%d certificates are revoked and not yet expired, the most that is allowed", MaxRevoked)
	}
	if s.Revoked == nil {
		s.Revoked = map[string]int64{}
	}
	// The holder may have a renewal in flight, or one that a restored registry does not know.
	until := max(h.LastExpiry().Unix(), now.Add(h.Lifetime).Unix()) + int64(backdate.Seconds())
	s.Revoked[h.ID] = max(s.Revoked[h.ID], until)
	return s, nil
}

// Authorities parses Roots.
func (s State) Authorities() ([]*x509.Certificate, error) {
	roots, err := x509.ParseCertificates(slices.Concat(s.Roots...))
	if err == nil && len(roots) == 0 {
		err = errors.New("no root certificate")
	}
	return roots, err
}

// Issuer returns the Fingerprint of the signing authority.
func (s State) Issuer() string {
	roots, err := s.Authorities()
	if err != nil {
		return ""
	}
	return Fingerprint(roots[len(roots)-1].RawSubjectPublicKeyInfo)
}

func (s State) signer(seal Seal) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	roots, err := s.Authorities()
	if err != nil {
		return nil, nil, err
	}
	root := roots[len(roots)-1]
	aead, err := seal.cipher()
	if err != nil {
		return nil, nil, err
	}
	plain, err := aead.Open(nil, nil, s.SealedKey, root.Raw)
	if err != nil {
		return nil, nil, fmt.Errorf("unseal the CA key with this master's credentials: %w", err)
	}
	key, err := x509.ParseECPrivateKey(plain)
	return root, key, err
}

// Issue signs a certificate for a public key. It returns the certificate followed by its chain.
func (s State) Issue(seal Seal, subject Subject, publicKey any, now time.Time) ([][]byte, Holder, error) {
	root, key, err := s.signer(seal)
	if err != nil {
		return nil, Holder{}, err
	}
	now = now.UTC().Truncate(time.Second)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: subject.Principal, SerialNumber: subject.ID},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(subject.Lifetime), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, group := range subject.Groups {
		if IsBuiltInGroup(group) {
			template.DNSNames = append(template.DNSNames, group+"."+Domain)
		} else {
			template.Subject.OrganizationalUnit = append(template.Subject.OrganizationalUnit, groupUnit+group)
		}
	}
	if subject.Task {
		template.Subject.OrganizationalUnit = append(template.Subject.OrganizationalUnit, taskUnit)
	}
	if subject.SSO {
		template.Subject.OrganizationalUnit = append(template.Subject.OrganizationalUnit, ssoUnit)
	}
	if len(subject.Hosts) > 0 || slices.Contains(subject.Groups, access.GroupSlave) { // a slave also serves in tunnels
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range subject.Hosts {
		if err := CheckHost(host); err != nil {
			return nil, Holder{}, err
		}
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, certifiedName(host))
		}
	}
	leaf, err := x509.CreateCertificate(rand.Reader, template, root, publicKey, key)
	return slices.Concat([][]byte{leaf}, s.Chain), Holder{Subject: subject, Issuer: s.Issuer(), Expires: template.NotAfter}, err
}
