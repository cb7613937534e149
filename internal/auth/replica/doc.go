// Package replica lets masters with the same list of names and the same secret form a cluster and
// admit each other to it. The secret only obtains a certificate; members use mutual TLS.
//
// A replica without credentials has a random Raft ID, serves its Status and polls the other names.
// If one of them has credentials, it asks for its own. Otherwise it promises itself to the ID that it
// finds at the first name, and the first name founds the cluster once it has every promise.
//
// A replica with credentials never promises, so there is no second founding while any replica
// remembers the first. The first Raft configuration has all names, so nothing is committed without a
// majority of them. This assumes that a name does not alternate between two running processes.
//
//   - secret.go: what a secret may be.
//   - names.go: how a replica finds its own name in the list.
//   - exchange.go: the one call, in which both sides prove that they know the secret.
//   - applicant.go: when a replica promises, founds, joins or gives up.
//
// Whom a master admits is decided in master/internal/replicas.
package replica
