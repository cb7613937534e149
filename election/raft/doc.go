// Package raft is the default [election.Elector]. It runs the Raft consensus algorithm (Ongaro and
// Ousterhout, "In Search of an Understandable Consensus Algorithm", 2014) among three or five
// masters, on hashicorp/raft ("the library") with its log in hashicorp/raft-boltdb.
//
// # Membership
//
// Masters that start together get the same Config.Bootstrap. A master that comes later sets
// Config.Join, and the leader adds it with [Elector.Add]. To replace a master whose disk is lost,
// call [Elector.Replace] with the new id that it generates.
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
// # The library's version
//
// Two features rely on behaviour that the library does not document: the leader's flush beside the
// followers', and the vote for a master that joined while the voter was away. A program that links
// another version of the library than this module requires gets neither, and logs a warning.
// The tests whose names begin with TestLibrary state each assumption.
package raft
