package ca

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// Domain is where the built-in authority's certificates name their groups, as in slave.meros.
const Domain = "meros"

const (
	// MaxHosts limits the hosts of one certificate.
	MaxHosts = 16
	// backdate lets a host whose clock is behind accept a new certificate.
	backdate = 5 * time.Minute
	// MaxLifetime is the longest life of a certificate.
	MaxLifetime = 5 * year

	// Organizational units: groupUnit precedes a group that is not built in, and ssoUnit marks Subject.SSO.
	groupUnit = "meros-group:"
	ssoUnit   = "meros-sso"
	taskUnit  = "meros-task" // marks Subject.Task
)

// A Subject is what a certificate says about its holder. It stays the same across renewals. It is a
// stored format.
type Subject struct {
	// ID identifies the holder for revocation. Several holders may share a Principal.
	ID        string        `json:"id"`
	Principal string        `json:"principal"`
	Groups    []string      `json:"groups,omitempty"`
	Hosts     []string      `json:"hosts,omitempty"`
	Lifetime  time.Duration `json:"lifetime_ns"`
	// SSO means that the certificate comes from single sign-on, and cannot be renewed.
	SSO bool `json:"sso,omitempty"`
	// Task means that the certificate is a task's. Only its slave can get another, and it is never stored.
	Task bool `json:"-"`
}

// IsTransient reports whether the subject lives no longer than one that Impersonate makes.
func (s Subject) IsTransient() bool { return s.Lifetime <= backdate }

// IsTenant reports whether the policy alone says what a certificate is for: it has a group that is not
// built in, or it is of the built-in authority and has no group.
func IsTenant(cert *x509.Certificate) bool {
	groups := SubjectOf(cert).Groups
	return len(groups) == 0 && IsID(cert.Subject.SerialNumber) ||
		slices.ContainsFunc(cert.Subject.OrganizationalUnit, func(unit string) bool { return strings.HasPrefix(unit, groupUnit) })
}

// A Holder is what the registry stores about a certificate. It is a stored format.
type Holder struct {
	Subject
	Address string    `json:"address,omitempty"` // that the node advertised when it joined
	Token   string    `json:"token,omitempty"`   // ID of the token with which it joined
	Issuer  string    `json:"issuer"`            // Fingerprint of the authority
	Expires time.Time `json:"expires"`
	// Ended means that its slave is gone or its revocation has run out. It cannot be renewed, and
	// masters refuse it.
	Ended bool `json:"ended,omitempty"`
	// Outlasting is the expiry of an earlier certificate that ends after the newest, because of a wrong clock.
	Outlasting time.Time `json:"outlasting,omitzero"`
	// Exchange identifies the expired certificate and the new key, if the newest was issued for those.
	Exchange string `json:"exchange,omitempty"`
}

// LastExpiry returns when the last of the holder's certificates expires.
func (h *Holder) LastExpiry() time.Time {
	if h.Outlasting.After(h.Expires) {
		return h.Outlasting
	}
	return h.Expires
}

// Succeed takes over what a renewal keeps of the earlier record.
func (h *Holder) Succeed(earlier Holder) {
	h.Address, h.Token = earlier.Address, earlier.Token
	if earlier.LastExpiry().After(h.Expires) {
		h.Outlasting = earlier.LastExpiry()
	}
}

// SubjectOf reads a certificate of the built-in authority.
func SubjectOf(cert *x509.Certificate) Subject {
	s := Subject{ID: cert.Subject.SerialNumber, Principal: cert.Subject.CommonName, Groups: GroupsOf(cert, Domain),
		Lifetime: cert.NotAfter.Sub(cert.NotBefore) - backdate}
	for _, name := range cert.DNSNames {
		if !strings.HasSuffix(name, "."+Domain) {
			s.Hosts = append(s.Hosts, name)
		}
	}
	for _, unit := range cert.Subject.OrganizationalUnit {
		if group, ok := strings.CutPrefix(unit, groupUnit); ok {
			s.Groups = append(s.Groups, group)
		}
		s.SSO = s.SSO || unit == ssoUnit
		s.Task = s.Task || unit == taskUnit
	}
	for _, ip := range cert.IPAddresses {
		s.Hosts = append(s.Hosts, ip.String())
	}
	return s
}

// GroupsOf returns each GROUP for which a certificate has the DNS name GROUP.DOMAIN.
func GroupsOf(cert *x509.Certificate, domain string) (groups []string) {
	for _, name := range cert.DNSNames {
		if group, ok := strings.CutSuffix(name, "."+domain); ok && !strings.Contains(group, ".") {
			groups = append(groups, group)
		}
	}
	return groups
}

// Fingerprint identifies a public key, given as a DER SubjectPublicKeyInfo.
func Fingerprint(publicKey []byte) string {
	sum := sha256.Sum256(publicKey)
	return hex.EncodeToString(sum[:])
}

// IDOf derives a holder's ID from its first key, so that a repeated request is recognized.
func IDOf(publicKey []byte) string { return Fingerprint(publicKey)[:2*idBytes] }

// CheckHost accepts an IP address or a DNS name. It refuses names that would grant a group.
func CheckHost(host string) error {
	if ip, err := netip.ParseAddr(host); err == nil {
		if ip.IsUnspecified() || ip.Zone() != "" {
			return fmt.Errorf("host %.80q: must be an address at which other nodes reach this one", host)
		}
		return nil
	}
	name := certifiedName(host)
	if len(name) > 253 || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-_") != "" || strings.Contains("."+name+".", "..") {
		return fmt.Errorf("host %.80q: must be an IP address or a DNS name", host)
	}
	if strings.HasSuffix(name, "."+Domain) {
		return fmt.Errorf("host %.80q: must not end in .%s, where certificates name their groups", host, Domain)
	}
	return nil
}

// certifiedName returns a DNS name as a certificate has it: in lower case, and without a final dot.
func certifiedName(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }

// SameHost reports whether two names or IP addresses are the same to a certificate.
func SameHost(a, b string) bool {
	if ip, err := netip.ParseAddr(a); err == nil {
		other, _ := netip.ParseAddr(b)
		return ip.Unmap() == other.Unmap()
	}
	return certifiedName(a) == certifiedName(b)
}

// CheckHosts is CheckHost for all hosts of a certificate.
func CheckHosts(hosts []string) error {
	if len(hosts) > MaxHosts {
		return fmt.Errorf("hosts: %d are given (allowed: at most %d)", len(hosts), MaxHosts)
	}
	for _, host := range hosts {
		if err := CheckHost(host); err != nil {
			return err
		}
	}
	return nil
}
