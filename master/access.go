package master

import (
	"context"
	"net/http"

	"github.com/meros-project/meros/offer/access"
)

type accessState struct {
	checker *access.Checker
}

func (m *Master) initAccess() {
	m.access.checker = &access.Checker{Component: "master", Auditor: m.cfg.Auditor, Authenticator: access.AuthenticatorFunc(m.authenticate),
		Authorizer: access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error { return nil })}
}

func (m *Master) authenticate(r *http.Request) (access.Principal, error) { return m.tokenPrincipal(r) }

func (m *Master) runAccess(context.Context) error { return nil }
