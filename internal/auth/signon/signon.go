// Package signon is the contract between a master and its OpenID Connect client. It exists so that
// package master can offer single sign-on without linking that client.
package signon

import (
	"context"
	"crypto/x509"
	"errors"
	"net/url"

	"github.com/meros-project/meros/offer/access"
)

// ErrProvider is wrapped by errors that are the provider's fault, and not the caller's.
var ErrProvider = errors.New("the identity provider does not answer")

// Config is master.OIDC with its defaults filled in.
type Config struct {
	Issuer, ClientID, ClientSecret string
	UsernameClaim, GroupsClaim     string
	Scopes                         []string
	RootCAs                        *x509.CertPool
	Proxy                          *url.URL
	TrustEmail                     bool
	// GroupsOptional reports whether a user gains nothing by losing their groups. Nil means no.
	GroupsOptional func() bool
	// GroupsRequired reports whether the policy restricts a group of the provider. Nil means no.
	GroupsRequired func() bool
}

// A Provider signs people in; see package internal/auth/oidc.
type Provider interface {
	Start(ctx context.Context, verifier, redirect string) (address, state string, err error)
	Finish(ctx context.Context, verifier, redirect, code string) (access.Principal, error)
	Verify(ctx context.Context, idToken string) (access.Principal, error)
	GroupsAdvice() string
}
