// Package instances lets our own frameworks ask a session what the leading master says about all
// instances of the framework, including the standbys.
package instances

import "sync/atomic"

// A Slot is embedded in a framework.Session, which thereby exports nothing more.
type Slot struct{ signalHashes atomic.Bool }

func (s *Slot) instances() *Slot { return s }

type session interface{ instances() *Slot }

// KnowSignalHashes reports whether every instance would keep hashed signal IDs after a takeover. It
// is false while the session is disconnected, and under a master that does not say.
func KnowSignalHashes(s session) bool { return s.instances().signalHashes.Load() }

// SetKnowSignalHashes is for the session itself.
func SetKnowSignalHashes(s session, all bool) { s.instances().signalHashes.Store(all) }
