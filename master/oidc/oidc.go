// Package oidc is the OpenID Connect client for a master's single sign-on. Set master.OIDC.Client to
// New(). It is a separate package so that other programs do not link its libraries.
package oidc

import (
	"github.com/meros-project/meros/internal/auth/oidc"
	"github.com/meros-project/meros/internal/auth/signon"
	"github.com/meros-project/meros/master"
)

// New returns a client, which any number of masters may share.
func New() master.OIDCClient { return client{} }

type client struct{}

func (client) Open(cfg signon.Config) signon.Provider { return oidc.New(oidc.Config(cfg)) }
