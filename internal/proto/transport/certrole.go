package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/auth/ca"
)

// A Duty is a certificate's role. Peers that are given a domain expect it as the DNS name ROLE.DOMAIN.
type Duty string

// The certificate roles. An operator may do what a framework may.
const (
	MasterDuty    Duty = "master"
	SlaveDuty     Duty = "slave"
	FrameworkDuty Duty = "framework"
	OperatorDuty  Duty = "operator"
)

// Entitled reports whether the other side has shown a certificate for one of the roles.
// Without a domain, every peer has every role.
func Entitled(state *tls.ConnectionState, domain string, duties ...Duty) bool {
	return domain == "" || Known(state) && entitles(state.VerifiedChains[0][0], domain, duties...)
}

func entitles(cert *x509.Certificate, domain string, duties ...Duty) bool {
	return slices.ContainsFunc(duties, func(d Duty) bool { return slices.Contains(cert.DNSNames, string(d)+"."+domain) })
}

// mayBeMaster reports whether a certificate can be a master's. Without a domain it can, unless it names
// only other roles in ca.Domain.
func mayBeMaster(cert *x509.Certificate, domain string) bool {
	namesOthers := entitles(cert, ca.Domain, SlaveDuty, FrameworkDuty, OperatorDuty, "admin", "viewer")
	return domain == "" && !namesOthers || entitles(cert, cmp.Or(domain, ca.Domain), MasterDuty)
}

// CheckDuty reports what keeps a node with this configuration from taking one of the roles in the domain: it would be turned away everywhere.
func CheckDuty(cfg *tls.Config, domain string, duties ...Duty) error {
	switch {
	case domain == "":
		if duties[0] != MasterDuty || cfg == nil || cfg.ClientCAs == nil {
			return nil
		}
		if leaf, _ := Leaf(cfg); leaf == nil || mayBeMaster(leaf, "") {
			return nil
		}
		domain = ca.Domain // in which it names other roles
	case cfg == nil || cfg.RootCAs == nil || cfg.ClientCAs == nil && duties[0] != FrameworkDuty:
		return errors.New("needs TLS with the cluster's own certificate authority")
	}
	leaf, err := Leaf(cfg)
	if leaf == nil { // it may be chosen for each connection
		return err
	}
	if !entitles(leaf, domain, duties...) && (duties[0] != FrameworkDuty || !ca.IsTenant(leaf)) {
		return fmt.Errorf("the certificate of %q must have the DNS name %s.%s, and has: %s", leaf.Subject.CommonName, duties[0], domain, strings.Join(leaf.DNSNames, ", "))
	}
	return nil
}

// Leaf returns the certificate that cfg presents, or nil if it has none or chooses one for each peer.
func Leaf(cfg *tls.Config) (*x509.Certificate, error) {
	switch id := ca.Of(cfg); {
	case id != nil:
		return id.Leaf(), nil
	case cfg == nil || len(cfg.Certificates) == 0:
		return nil, nil
	case cfg.Certificates[0].Leaf != nil:
		return cfg.Certificates[0].Leaf, nil
	}
	return x509.ParseCertificate(cfg.Certificates[0].Certificate[0])
}

// PrincipalOf is the common name of the certificate that the other side has shown and that was verified, or its first DNS name; empty when there is none.
func PrincipalOf(state *tls.ConnectionState) string {
	if !Known(state) {
		return ""
	}
	leaf := state.VerifiedChains[0][0]
	if leaf.Subject.CommonName == "" && len(leaf.DNSNames) > 0 {
		return leaf.DNSNames[0]
	}
	return leaf.Subject.CommonName
}

func principalOf(nc net.Conn) string {
	t, ok := nc.(*tls.Conn)
	if !ok {
		return ""
	}
	state := t.ConnectionState()
	return PrincipalOf(&state)
}
