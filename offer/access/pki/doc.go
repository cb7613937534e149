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
// # Files and lifetimes
//
// A node keeps its credentials in pki in its work directory, or in --tls-dir. identity.pem has its
// certificate and private key, and ca.pem the trusted authorities. state.json has the revocations,
// the masters' addresses and, on a master, the seal.
//
// A cluster holds up to 10,000 tokens. A token may last up to 10 years, and a join token may have
// up to 100,000 uses. The tokens from meros init admit 2 masters and 100 slaves. A certificate may
// last from 5 seconds to 5 years.
//
// A person's certificate lasts a year. Commands remind you in the last fifth of its life, for at
// most 30 days, unless it lasts under a week.
package pki
