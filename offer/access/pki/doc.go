// Package pki gives a node its TLS credentials, and keeps them current.
//
// # The built-in certificate authority
//
// [Init] creates an authority on the first master and returns join tokens. Every other node passes a
// token to [Open], which makes a key locally and has it certified. [Credentials.Run] then renews the
// certificate and follows revocations. A master that is given [Credentials.TLS] serves the authority,
// and a new cluster starts with a default-deny policy.
//
// # An outside authority
//
// [Load] reads PEM files, and reads them again when they change.
//
// See docs/security.md.
//
// A token may last up to 10 years, and a certificate from 5 seconds to 5 years.
package pki
