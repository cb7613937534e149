// Package replicas decides whom the replicas' secret admits, who may add or replace a master, and
// when a listed replica is a problem. The protocol is in internal/auth/replica.
//
// An empty replica stops if all other replicas refuse its secret, with REASON_UNAUTHENTICATED and
// their names.
//
// docs/reference/nodes.md says which tasks count as a tenant's.
package replicas
