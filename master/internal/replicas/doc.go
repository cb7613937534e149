// Package replicas decides whom the replicas' secret admits, who may add or replace a master, and
// when a listed replica is a problem. The protocol is in internal/auth/replica.
//
// An empty replica stops if all other replicas refuse its secret, with REASON_UNAUTHENTICATED and
// their names.
//
// # Which tasks count as a tenant's
//
// Under an enforced policy, a task counts as a tenant's in two cases:
//
//   - Its framework's principal is not an operator, not a service, and not the replicas' own.
//   - The task runs in a role of a submitter: a name or group that may write apps, jobs or objects,
//     and is not an operator. Once the policy has a submitter, the roles of all other tenants count
//     too, because a caller can be in several groups.
//
// If a submitter has no role, or if * is among the counted roles, every task counts as a tenant's.
// The roles of services and of group:framework do not count.
package replicas
