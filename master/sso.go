package master

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/api/console/host"
	"github.com/meros-project/meros/internal/api/masterhttp"
	"github.com/meros-project/meros/internal/auth/signon"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// OIDC configures single sign-on with an OpenID Connect provider, for `meros login --sso` and the
// console. All masters need the same. The provider is contacted only when somebody signs in.
type OIDC struct {
	// Issuer is the provider's URL: https, or http on loopback. Defaults to none, which turns it
	// off.
	Issuer string
	// Client is required with Issuer: pass oidc.New() from package master/oidc.
	Client OIDCClient
	// ClientID is required with Issuer. ClientSecret defaults to none, for a public client.
	ClientID     string
	ClientSecret offer.Secret
	// UsernameClaim names the principal. Defaults to "email". Other names get the prefix "sso:".
	UsernameClaim string
	// GroupsClaim lists the principal's groups, which get the prefix "sso:". Defaults to "groups".
	// A nested claim is written with dots, as in "realm_access.roles".
	GroupsClaim string
	// TrustEmail accepts an address without the claim "email_verified". Set it only if users cannot
	// choose their address at the provider. Defaults to false.
	TrustEmail bool
	// Proxy is the proxy for requests to the provider. Defaults to none.
	Proxy *url.URL
	// Scopes are asked for besides "openid". Default to "email" and "profile".
	Scopes []string
	// RootCAs verify the provider. Default to the system's.
	RootCAs *x509.CertPool
	// Lifetime is how long a sign-in lasts, from 5 seconds to 12 hours. Defaults to 8 hours.
	Lifetime time.Duration
}

// An OIDCClient speaks to a provider. Package master/oidc makes one.
type OIDCClient interface {
	// Open is called by New.
	Open(signon.Config) signon.Provider
}

func (c OIDC) validate() error {
	bad := func(field string, value any, allowed string) error {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("master: Config.OIDC.%s %.100q: %s", field, value, allowed))
	}
	u, err := url.Parse(c.Issuer)
	switch {
	case c.Issuer == "" && c.ClientID == "":
	case err != nil || u.Host == "" || u.Scheme != "https" && (u.Scheme != "http" || !isLoopback(u.Hostname())):
		return bad("Issuer", c.Issuer, "must be an https URL, or an http URL on loopback")
	case c.Client == nil:
		return bad("Client", "nil", "is required with an issuer: pass oidc.New() from package master/oidc")
	case c.ClientID == "":
		return bad("ClientID", "", "is required with an issuer")
	case c.Lifetime != 0 && (c.Lifetime < 5*time.Second || c.Lifetime > credentials.SessionTTL):
		return bad("Lifetime", c.Lifetime, "must be from 5s to 12h")
	}
	return nil
}

func isLoopback(name string) bool {
	ip, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

// singleSignOn is the sign-in of a master with Config.OIDC.
type singleSignOn struct {
	m        *Master
	provider signon.Provider
	lifetime time.Duration
}

// newSSO returns nil without Config.OIDC.
func (m *Master) newSSO() *singleSignOn {
	c := m.cfg.OIDC
	if c.Issuer == "" {
		return nil
	}
	if c.Scopes == nil {
		c.Scopes = []string{"email", "profile"}
	}
	return &singleSignOn{m: m, lifetime: cmp.Or(c.Lifetime, 8*time.Hour), provider: c.Client.Open(signon.Config{Issuer: c.Issuer, ClientID: c.ClientID,
		ClientSecret: string(c.ClientSecret), UsernameClaim: cmp.Or(c.UsernameClaim, "email"), GroupsClaim: cmp.Or(c.GroupsClaim, "groups"),
		Scopes: c.Scopes, RootCAs: c.RootCAs, Proxy: c.Proxy, TrustEmail: c.TrustEmail, GroupsOptional: m.ssoGroupsOptional,
		GroupsRequired: m.ssoGroupsRequired})}
}

func (m *Master) ssoGroupsOptional() bool {
	policy, err := m.Policy()
	return err == nil && m.cfg.Authorizer == nil && !restrictsSSOGroups(policy)
}

func (m *Master) ssoGroupsRequired() bool {
	policy, err := m.Policy()
	return err != nil || restrictsSSOGroups(policy) && policy.Mode != access.AuditOnly
}

// restrictsSSOGroups reports whether a user without their groups could escape a restriction.
func restrictsSSOGroups(p *access.Policy) bool {
	isSSO := func(principal string) bool { return strings.HasPrefix(principal, "group:sso:") }
	return p != nil && (slices.ContainsFunc(p.Admission, func(a access.Admission) bool { return slices.ContainsFunc(a.Principals, isSSO) }) ||
		slices.ContainsFunc(p.Limits, func(l access.Limit) bool { return slices.ContainsFunc(l.Principals, isSSO) }))
}

func (m *Master) ssoSource() masterhttp.SSOSource {
	if s := m.newSSO(); s != nil {
		return masterhttp.SSOSource{Start: s.start, Login: s.login}
	}
	return masterhttp.SSOSource{}
}

// ssoError blames the caller for every error that is not the provider's.
func ssoError(err error) error {
	if errors.Is(err, signon.ErrProvider) {
		return err
	}
	return credentials.Unauthenticated("%v", err)
}

func checkSSORequest(r *http.Request) error {
	if from, err := netip.ParseAddrPort(r.RemoteAddr); r.TLS == nil && err == nil && !from.Addr().Unmap().IsLoopback() {
		return credentials.Unauthenticated("single sign-on works only over TLS or on loopback")
	}
	return nil
}

func (s *singleSignOn) start(r *http.Request, verifier, redirect string) (address, state string, err error) {
	if err := checkSSORequest(r); err != nil {
		return "", "", err
	}
	if address, state, err = s.provider.Start(r.Context(), verifier, redirect); err != nil {
		return "", "", ssoError(err)
	}
	return address, state, nil
}

// login exchanges the provider's proof of identity for a short-lived credential of the cluster.
// Nothing asks the provider afterwards.
func (s *singleSignOn) login(r *http.Request, in masterhttp.SSOLogin) (grant masterhttp.SSOGrant, err error) {
	if err := checkSSORequest(r); err != nil {
		return grant, err
	}

	var who access.Principal
	if in.IDToken != "" {
		who, err = s.provider.Verify(r.Context(), in.IDToken)
	} else {
		who, err = s.provider.Finish(r.Context(), in.Verifier, in.Redirect, in.Code)
	}
	if err != nil {
		if !errors.Is(err, signon.ErrProvider) {
			access.Log(s.m.access.checker.Context(r.Context(), access.Principal{}, r.RemoteAddr, "single sign-on"), "", access.Object{}, access.Unauthenticated)
		}
		return grant, ssoError(err)
	}

	if grant.Token, err = s.m.credentials.IssueForSSO(r.Context(), who, s.lifetime, in.Certificate); err != nil {
		return grant, err
	}
	who.Credential = credentials.TokenPrefix + grant.ID
	access.Log(s.m.access.checker.Context(r.Context(), who, r.RemoteAddr, "single sign-on"), "", access.Object{}, access.Allowed)

	if unnamed := s.m.explainNoRule(who); unnamed != "" {
		grant.Warnings = append(grant.Warnings, unnamed)
	}
	if advice := s.provider.GroupsAdvice(); advice != "" && len(who.Groups) == 0 {
		grant.Warnings = append(grant.Warnings, advice)
		s.m.log.Warn("a user signed in without groups", "principal", who.Name, "advice", advice)
	}
	return grant, nil
}

// consoleSSO returns nil without Config.OIDC.
func (m *Master) consoleSSO() *host.SSO {
	s := m.newSSO()
	if s == nil {
		return nil
	}
	finish := func(r *http.Request, verifier, redirect, code string) (string, time.Time, error) {
		grant, err := s.login(r, masterhttp.SSOLogin{Verifier: verifier, Redirect: redirect, Code: code})
		return grant.Token.Token, grant.Expires, err
	}
	return &host.SSO{Start: s.start, Finish: finish, GroupsAdvice: s.provider.GroupsAdvice}
}
