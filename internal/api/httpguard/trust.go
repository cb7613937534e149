package httpguard

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer/access"
)

// TrustAdvice ends the refusal of a caller whom Trust does not cover.
const TrustAdvice = "if the program that serves this handler authenticates its users itself, it must wrap the handler in web.TrustCallers"

// recordedAddress is the RemoteAddr of httptest.NewRequest. No real client has it (RFC 5737).
const recordedAddress = "192.0.2.1:1234"

// localNetworks cannot be reached from another host: Unix sockets, net.Pipe and memtransport.
var localNetworks = []string{"unix", "unixpacket", "pipe", "mem"}

// Trust says which callers of a handler that a program serves itself need no credentials while no
// policy is enforced. Its fields are the cluster's settings.
type Trust struct {
	TLS      *tls.Config
	Insecure bool
}

type vouchedKey struct{}

// Vouch marks a request whose sender the program has authenticated.
func Vouch(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), vouchedKey{}, true))
}

// IsVouchedFor reports whether a request has passed Vouch.
func IsVouchedFor(r *http.Request) bool { return r.Context().Value(vouchedKey{}) != nil }

// AdviseVouched adds the way on to the denial of a caller who is anonymous although the program has
// vouched for it. It returns any other error as it is. The context is the request's.
func AdviseVouched(ctx context.Context, err error) error {
	denial, ok := errors.AsType[*access.Denial](err)
	if !ok || !denial.Principal.Anonymous() || denial.Why != "" || ctx.Value(vouchedKey{}) == nil {
		return err
	}
	advised := *denial
	advised.Why = "web.TrustCallers has no effect under an access policy, which a secret installs, " +
		"so the program must identify its users with Config.Authenticator"
	return &advised
}

// Covers reports whether the sender of a request is trusted without credentials.
func (t Trust) Covers(r *http.Request) bool {
	if t.Insecure || IsVouchedFor(r) {
		return true
	}

	client, _ := netip.ParseAddrPort(r.RemoteAddr)
	fromLoopback := client.Addr().IsLoopback()
	local, _ := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if local == nil { // a call within the process, or an adapter for another kind of server
		return fromLoopback || r.RemoteAddr == "" || r.RemoteAddr == recordedAddress
	}
	server, err := netip.ParseAddrPort(local.String())
	if err != nil {
		return slices.Contains(localNetworks, local.Network())
	}

	// Middleware may have taken RemoteAddr from a header, so the server's address counts too.
	return !t.verifiesClients() && fromLoopback && server.Addr().IsLoopback()
}

func (t Trust) verifiesClients() bool { return t.TLS != nil && t.TLS.ClientCAs != nil }

// HasClusterCertificate reports whether the cluster's authority has issued the sender's certificate.
// The program's server may have verified it with another.
func (t Trust) HasClusterCertificate(r *http.Request) bool {
	if !transport.Known(r.TLS) || !t.verifiesClients() {
		return false
	}
	chain := r.TLS.VerifiedChains[0]
	if identity := ca.Of(t.TLS); identity != nil { // its authorities change
		_, err := identity.VerifyClient(chain)
		return err == nil
	}

	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: t.TLS.ClientCAs, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}
