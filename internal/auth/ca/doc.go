// Package ca implements tokens, the cluster's built-in certificate authority, and a node's TLS
// identity. Package offer/access/pki is its public face, and package master serves it.
//
// A new authority is cross-signed by the previous one, and every certificate is presented with that
// chain. A peer that knows only an older root therefore accepts the new certificates at once, so a
// rotation needs no phase in which trust is distributed first.
package ca
