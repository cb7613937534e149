// Package sso tests single sign-on against a real OpenID Connect provider on loopback. It is a module of
// its own, so that the provider is not among the library's dependencies.
package sso
