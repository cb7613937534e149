package registry

import (
	"iter"

	"github.com/meros-project/meros/internal/base/ordered"
	"github.com/meros-project/meros/offer"
)

// A View is the registry at one moment. It never changes, and any number of goroutines may read it.
// Callers must not change the records that it returns.
type View struct {
	header     Header
	slaves     ordered.Map[uint64, *SlaveRecord]
	gone       ordered.Map[uint64, struct{}]
	frameworks ordered.Map[uint64, *FrameworkRecord]
	roles      ordered.Map[string, *RoleRecord]
	history    ordered.Map[uint64, *KeyRecord]
	stores     ordered.Map[uint64, *store]
	items      *Items
	failure    error // see State.Err
}

// ClusterID is the cluster's identity; empty before the first reign.
func (v *View) ClusterID() offer.ClusterID { return v.header.Cluster }

// Reign is the leader epoch, which increases with each leader. It is zero before the first.
func (v *View) Reign() uint64 { return v.header.Reign }

// Header returns identity and counters.
func (v *View) Header() Header { return v.header }

// Slave returns the record of a slave that is admitted, unreachable, or gone and not pruned yet.
func (v *View) Slave(id offer.SlaveID) (*SlaveRecord, bool) {
	n, ok := SlaveNumber(id)
	if !ok {
		return nil, false
	}
	return v.slaves.Get(n)
}

// Gone reports whether a slave was marked gone, even if it has been pruned since.
func (v *View) Gone(id offer.SlaveID) bool {
	n, ok := SlaveNumber(id)
	if !ok {
		return false
	}
	if r, ok := v.slaves.Get(n); ok {
		return r.State == SlaveGone
	}
	_, gone := v.gone.Get(n)
	return gone
}

// Slaves returns all records in the order of admission.
func (v *View) Slaves() iter.Seq[*SlaveRecord] {
	return func(yield func(*SlaveRecord) bool) {
		v.slaves.Scan(func(_ uint64, r *SlaveRecord) bool { return yield(r) })
	}
}

// GoneNumbers returns the numbers of gone slaves that were pruned.
func (v *View) GoneNumbers() iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		v.gone.Scan(func(n uint64, _ struct{}) bool { return yield(n) })
	}
}

// SlaveCount is the number of records that Slaves returns.
func (v *View) SlaveCount() int { return v.slaves.Len() }

// Framework returns the record of a framework that is not retired.
func (v *View) Framework(id offer.FrameworkID) (*FrameworkRecord, bool) {
	n, ok := FrameworkNumber(id)
	if !ok {
		return nil, false
	}
	return v.frameworks.Get(n)
}

// Removed reports whether a framework ID was issued and then retired. No such ID is ever forgotten.
func (v *View) Removed(id offer.FrameworkID) bool {
	n, ok := FrameworkNumber(id)
	if !ok || n > v.header.NextFramework {
		return false
	}
	_, live := v.frameworks.Get(n)
	return !live
}

// Frameworks returns all records in the order of admission.
func (v *View) Frameworks() iter.Seq[*FrameworkRecord] {
	return func(yield func(*FrameworkRecord) bool) {
		v.frameworks.Scan(func(_ uint64, r *FrameworkRecord) bool { return yield(r) })
	}
}

// Role returns a role's record. A role with only defaults has none.
func (v *View) Role(role string) (*RoleRecord, bool) { return v.roles.Get(role) }

// Roles returns all roles with a record, by name.
func (v *View) Roles() iter.Seq[*RoleRecord] {
	return func(yield func(*RoleRecord) bool) {
		v.roles.Scan(func(_ string, r *RoleRecord) bool { return yield(r) })
	}
}
