// Package replicas decides whom the replicas' secret admits, who may add or replace a master, and
// when a listed replica is a problem. The protocol is in internal/auth/replica.
package replicas
