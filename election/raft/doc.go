// Package raft is the default [election.Elector]. It runs the Raft consensus algorithm (Ongaro and
// Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014) among three or five
// masters, on hashicorp/raft with its log in hashicorp/raft-boltdb.
//
// # Membership
//
// Masters that start together get the same Config.Bootstrap. A master that comes later sets
// Config.Join, and the leader adds it with [Elector.Add]. To replace a master whose disk is lost,
// remove it and add the new one under the new id that it generates.
//
// # Durability
//
// A write costs each master one disk flush, to a journal in front of the bbolt file. The leader
// flushes while the entries are on their way to the followers. Nothing is committed before a
// majority that includes the leader has flushed.
//
// # Damaged files
//
// An entry carries a checksum from its proposal until it is applied, and the log, the snapshots and
// the small files beside them have checksums of their own. If one does not match, [Elector.Run]
// returns an error that wraps [election.ErrDamaged] and names the file. [Verify] checks a directory
// offline, and [Refill] lets the master fetch the state from the others.
//
// # Safeguards around the library
//
//   - Every connection starts with a handshake that names the cluster and both nodes. Only members
//     of the configuration get past it.
//   - Messages are scanned before the library decodes them, so a declared length cannot allocate
//     more than the message limit.
//   - A request or response whose term is implausibly far ahead is refused.
//   - A hanging disk stops the heartbeats, so that another master takes over, and then ends Run.
//   - A data directory records its owner and its progress, and so do the other masters. A directory
//     restored from an old copy is refused: its node may have forgotten votes and acknowledged entries.
package raft
