package registry

import (
	"time"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// After a restore or a loss of entries, the epoch and the ID counters advance by at least these
// amounts. They exceed what a cluster uses between two backups, but stay small because a core has a
// slot for each ID.
const (
	SkippedReigns     = 1 << 20
	SkippedSlaves     = 1 << 14
	SkippedFrameworks = 1 << 18
)

// MaxSlaveLead is how far above the counter the number of an adopted slave may be.
const MaxSlaveLead = 1 << 16

// The items that a restore leaves.
const (
	restoreKind = "restore"
	holdKey     = "hold"
	idWaitKey   = "id-wait"
)

// Counters are the numbers of the newest slave ID and framework ID.
type Counters struct{ Slave, Framework uint64 }

// Counters returns the ID counters.
func (v *View) Counters() Counters {
	return Counters{Slave: v.header.NextSlave, Framework: v.header.NextFramework}
}

// A Restoration says how a saved state becomes the start of a new log.
type Restoration struct {
	Reign uint64   // the leader epoch to count on from; see RestoredReign
	Floor Counters // the highest that an earlier restore is known to have started from
	Hold  *Hold    // nil starts the cluster without a hold, and at its saved feature level
}

// RestoredReign returns the epoch from which a restored cluster counts on. A snapshot knows nothing
// of restores since its save, so only the clock can outbid them. In microseconds, each second
// between two restores is a jump that frameworks recognize as a restore.
func RestoredReign(saved uint64, now time.Time) uint64 {
	const latest = 1 << 52 // in 2112; it keeps epochs exact as JSON numbers and metrics
	byClock := min(max(now.UnixMicro(), 0), latest)
	return max(saved+SkippedReigns, uint64(byClock))
}

// Restore prepares a saved state for a new log. The epoch and the ID counters advance past the
// values that the saved cluster can have issued. A state that was saved on hold stays on hold.
func (s *State) Restore(r Restoration) error {
	var changes []ItemChange
	if r.Hold != nil {
		s.header.Level = max(s.header.Level, HoldLevel)
		changes = append(changes, r.Hold.Change())
	}
	isCopy := r.Hold != nil && r.Hold.Copy // no slave can return to it
	if !isCopy && s.header.Level >= itemLevel {
		changes = append(changes, ItemChange{Kind: restoreKind, Key: idWaitKey, Version: AnyVersion, Value: []byte("{}")})
	}
	if err := s.PutItems(changes...); err != nil {
		return err
	}
	for _, slave := range s.slaves.Values() {
		if slave.Disposable { // it may have returned since, and been given volumes
			s.changeSlave(slave.Slave.ID, func(r *SlaveRecord) { r.Disposable = false })
		}
	}
	s.header.Reign = max(s.header.Reign, r.Reign)
	s.header.NextSlave = max(s.header.NextSlave, r.Floor.Slave) + SkippedSlaves
	s.header.NextFramework = max(s.header.NextFramework, r.Floor.Framework) + SkippedFrameworks
	return nil
}

// PutItems changes the items of a state that no log holds yet.
func (s *State) PutItems(changes ...ItemChange) error {
	s.view = nil
	for _, change := range changes {
		if bad := s.changeItems(&ChangeItems{Changes: []ItemChange{change}}); bad != nil {
			return bad
		}
		s.header.Commands++
	}
	return nil
}

// BecomeCopy makes a saved state that of another cluster. It keeps the ID counters, the roles, the
// frameworks with their stores, and the items that keep accepts. Restore must follow.
func (s *State) BecomeCopy(cluster offer.ClusterID, keep func(*Item) bool) {
	s.view = nil
	s.header.Cluster = cluster
	s.header.Master = ""
	s.header.Tokens = nil
	s.slaves = ordered.NewMap[uint64, *SlaveRecord]()
	s.gone = ordered.NewMap[uint64, struct{}]()
	s.history = ordered.NewMap[uint64, *KeyRecord]() // its results name the original and its slaves
	s.keys = map[Key]uint64{}
	for _, n := range s.frameworks.Keys() {
		r, _ := s.frameworks.Get(n)
		next := *r
		next.Framework.WebURL, next.Framework.Hostname = "", "" // clients would call the original's services
		s.frameworks.Set(n, &next)
	}
	saved := s.items
	s.items = (*Items)(nil).clone()
	if saved == nil {
		return
	}
	saved.byName.Scan(func(_ string, it *Item) bool {
		if it.Kind != restoreKind && keep(it) {
			s.items.put(it)
		}
		return true
	})
}

// SlaveIDsWait reports whether the cluster was restored so recently that new slaves must wait for
// their IDs. A slave that an earlier restore admitted may be about to claim the next one.
func (t *Items) SlaveIDsWait() bool {
	_, found := t.Get(restoreKind, idWaitKey)
	return found
}

// EndSlaveIDWait returns the change after which SlaveIDsWait is false.
func EndSlaveIDWait() ItemChange {
	return ItemChange{Kind: restoreKind, Key: idWaitKey, Version: AnyVersion}
}

// AdoptSlave admits a slave under the ID that it got in a history which a restore has discarded.
// Its number may be up to MaxSlaveLead above the counter, which then rises to it.
type AdoptSlave struct {
	Slave offer.Slave
	Owner Key // as in AdmitSlave
}

// OpKind implements Op.
func (*AdoptSlave) OpKind() OpKind { return OpAdoptSlave }

func (s *State) adoptSlave(op *AdoptSlave) *offer.Refusal {
	n, ok := SlaveNumber(op.Slave.ID)
	if !ok || n > s.header.NextSlave+MaxSlaveLead {
		return refuse(offer.ReasonUnknownID, "slave %.40q: was never admitted", op.Slave.ID)
	}
	if r, taken := s.slaves.Get(n); taken && r.State != SlaveGone && r.Owner != op.Owner {
		return refuse(offer.ReasonSlaveConflict, "slave %s: the ID was given to host %.60q meanwhile", op.Slave.ID, r.Slave.Hostname)
	}
	before := s.header.NextSlave
	s.header.NextSlave = max(before, n)
	bad := s.markReachable(&MarkReachable{Slave: op.Slave, Owner: op.Owner})
	if bad != nil {
		s.header.NextSlave = before
	}
	return bad
}
