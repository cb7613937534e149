package master

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"net/url"
	"time"

	"github.com/meros-project/meros/internal/console/host"
	"github.com/meros-project/meros/internal/masterhttp"
	"github.com/meros-project/meros/offer"
)

// OIDC configures single sign-on with an OpenID Connect provider, for `meros login --sso` and the
// console. All masters need the same. The provider is contacted only when somebody signs in.
type OIDC struct {
	// Issuer is the provider's URL: https, or http on loopback. Defaults to none, which turns it off.
	Issuer string
	// ClientID is required with Issuer. ClientSecret defaults to none, for a public client.
	ClientID     string
	ClientSecret offer.Secret
	// UsernameClaim names the principal. Defaults to "email". Other names get the prefix "sso:".
	UsernameClaim string
	// GroupsClaim lists the principal's groups, which get the prefix "sso:". Defaults to "groups".
	GroupsClaim string
	// Scopes are asked for besides "openid". Default to "email" and "profile".
	Scopes []string
	// RootCAs verify the provider. Default to the system's.
	RootCAs *x509.CertPool
	// Lifetime is how long a sign-in lasts, from 5 seconds to 12 hours. Defaults to 8 hours.
	Lifetime time.Duration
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
	case c.ClientID == "":
		return bad("ClientID", "", "is required with an issuer")
	case c.Lifetime != 0 && (c.Lifetime < 5*time.Second || c.Lifetime > sessionTTL):
		return bad("Lifetime", c.Lifetime, "must be from 5s to 12h")
	}
	return nil
}

func isLoopback(name string) bool {
	ip, err := netip.ParseAddr(name)
	return name == "localhost" || err == nil && ip.Unmap().IsLoopback()
}

func (m *Master) ssoSource() masterhttp.SSOSource { return masterhttp.SSOSource{} }

func (m *Master) consoleSSO() *host.SSO { return nil }
