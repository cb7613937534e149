// Package sso tests single sign-on against two real OpenID Connect providers on loopback: Zitadel's
// library, and oidc-provider from npm, which needs `npm ci` in tools. It is a module of its own, so
// that the first is not among the library's dependencies.
package sso
