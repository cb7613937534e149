// Package replicas decides whom the replicas' secret admits, who may add or replace a master, and
// when a listed replica is a problem. The protocol is in internal/auth/replica.
//
// # Rejoining and readmission
//
// If a replica does not rejoin, read its log. The leader replaces one member at a time, after the
// old member has fallen silent. It also waits while another listed replica has no vote; see
// replica-missing.
//
// If the secrets differ by mistake, meros status shows replica-refused or replica-differs. An empty
// replica stops if all other replicas refuse its secret, with REASON_UNAUTHENTICATED and their
// names.
//
// # Which tasks count as a tenant's
//
// Under an enforced policy, a task counts as a tenant's in two cases:
//
//   - By its framework. The framework's principal is not an operator, not a service, and not the
//     replicas' own principal.
//   - By its role. The task runs in a role of a submitter: a name or group that may write apps,
//     jobs or objects, and is not an operator. Once the policy has a submitter, the roles of all
//     other tenants count too, because a caller can be in several groups.
//
// For example, group:web may write apps and has the role web. The tenant group:data submits nothing
// and has the role data. A replica without the isolator runs no tasks in web or in data, even if
// your own Marathon launches them.
//
// The rule for roles has these exceptions:
//
//   - If a submitter has no role, or if * is among the counted roles, every task counts as a
//     tenant's.
//   - The roles of services and of group:framework do not count. So do not put anyone who submits
//     work in a service's group or in group:framework.
//   - If your program has its own Authorizer, Meros does not recognize the tenants of the
//     Authorizer.
package replicas
