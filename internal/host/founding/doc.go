// Package founding decides how a node's master enters a cluster: it founds one, joins one, or starts
// from a restored log. [Prepare] runs before any part of the node does.
//
//   - settings.go: what the node tells this package.
//   - prepare.go: the order of the steps.
//   - gate.go: founding no cluster beside a backup.
//   - auto_restore.go: replicas that restore without a command.
//   - restore_command.go: the command that a waiting master prints.
//   - restore_target.go: where a restore writes the log.
//   - restore_dir.go: restoring into a directory, safely across crashes.
//   - replica.go: a replica's credentials and first members.
//   - replica_log.go: logs that a replica must not start with.
//   - replica_move.go: renamed replicas.
//   - replica_recertify.go: a restored replica whose certificate was revoked.
//   - joining.go: the ID of a master that joins with a token; a former log beside a new token.
//   - shared_listener.go: keeping the port open until the master takes it.
//
// The protocol by which replicas agree on a founder is in internal/auth/replica.
//
// # Refused starts of a growing node
//
// In these cases a node refuses to start, before it has changed any stored data:
//
//   - The directory belongs to a secured cluster, and the node has no credentials. The empty file
//     Dir/secured marks such a directory.
//   - The slave's journal fails slave.CheckWorkDir.
//   - The master's or the slave's port is in use.
//   - With a secret, the existing node is not the first in Masters, or a later replica has a copy
//     of its directory.
//   - The node has a secret but no credentials yet, and its cluster has other masters.
package founding
