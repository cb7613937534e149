package planner

import (
	"slices"

	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// wholeCluster stands for the cluster where a role is expected. It is above all roles.
const wholeCluster = ""

// A ledger is a copy of the allocator's quota accounts, in which tasks can be started and ended on
// trial. It follows the scalars of one demand, and reads each account when it is first needed.
type ledger struct {
	view     *view
	role     string   // of the demand
	levels   []string // that role, those above it, and the cluster
	names    []string
	accounts map[accountKey]*account // looked up
	floors   floors
}

type accountKey struct{ role, name string }

// An account is one scalar of a role or of the cluster; see allocator.Hierarchical.Balance.
type account struct{ left, unmet, unmetBelow resource.Scalar }

// kept returns what stays free for the unlent guarantees of the role and of those below it.
func (a *account) kept() resource.Scalar { return max(a.unmet, a.unmetBelow) }

// slack is negative if the unlent guarantees below the role could not all be met.
func (a *account) slack() resource.Scalar { return a.left - a.unmetBelow }

// floors are the slacks that were negative before a claim. The claim need not make up for those
// shortfalls, and must not deepen them. They are only looked up.
type floors map[accountKey]resource.Scalar

// A shortage is room that a demand lacks under a role's limit, or in the cluster's headroom.
type shortage struct {
	accountKey
	amount resource.Scalar
}

// balancer is the optional part of an allocator that shows its quota accounts.
type balancer interface {
	Balance(role, name string) (left, unmet, unmetBelow resource.Scalar)
}

func levelsOf(role string) []string { return append(lineage(role), wholeCluster) }

// lend counts a role's guarantee as lent although the role takes plain offers. What is free may be all
// that is left for unlent guarantees, so the demand must not take it for its own.
func (l *ledger) lend(role string) {
	for _, name := range l.names {
		a := l.account(role, name)
		before := a.kept()
		a.unmet = -maxAmount
		for _, level := range levelsOf(role)[1:] {
			moreKept := a.kept() - before
			a = l.account(level, name)
			before = a.kept()
			a.unmetBelow += moreKept
		}
	}
}

// scalarNames lists the scalars that the demand's units ask for.
func (d *demand) scalarNames() (names []string) {
	for i := range d.units {
		for _, e := range d.units[i].resources {
			if e.Type == resource.ScalarType && !slices.Contains(names, e.Name) {
				names = append(names, e.Name)
			}
		}
	}
	return names
}

func (l *ledger) account(role, name string) *account {
	l.view.work.charge(1)
	return cached(l.accounts, accountKey{role, name}, func() *account { return new(l.read(role, name)) })
}

// read asks the allocator. One that is no balancer shows only limits and the cluster's headroom.
func (l *ledger) read(role, name string) (a account) {
	if alloc, ok := l.view.alloc.(balancer); ok {
		a.left, a.unmet, a.unmetBelow = alloc.Balance(role, name)
		return a
	}

	a.left = allocator.Unlimited
	if role == wholeCluster {
		if room := l.view.alloc.Room(l.role, name); room.Headroom != allocator.Unlimited {
			a.left = room.Headroom + 1
			a.unmetBelow = room.Deficit + 1 // not zero, which would mean that nothing is kept
		}
		return a
	}
	for _, limit := range l.view.cluster.Role(role).Limit {
		if limit.Name == name {
			a.left = limit.Amount - l.view.roleUsage(role).Consumed.Get(name)
		}
	}
	return a
}

// The directions of a posting.
const starts, ends resource.Scalar = 1, -1

// post enters that a role starts or ends to use some resources.
func (l *ledger) post(role string, r resource.Resources, sign resource.Scalar) {
	for _, e := range r {
		if e.Type != resource.ScalarType || e.Revocable {
			continue
		}
		owner := wholeCluster
		if e.Reserved() {
			owner = e.Role()
		}
		l.postScalar(role, owner, e.Name, sign*e.Scalar)
	}
}

// postScalar charges a role and those above it. The owner of a reservation and the roles above the
// owner are charged for all of it already.
func (l *ledger) postScalar(role, owner, name string, amount resource.Scalar) {
	if !slices.Contains(l.names, name) {
		return
	}

	var moreKept resource.Scalar
	for _, level := range levelsOf(role) {
		if level == owner && owner != wholeCluster {
			amount = 0
		}
		a := l.account(level, name)
		before := a.kept()
		if a.left != allocator.Unlimited {
			a.left -= amount
		}
		a.unmet -= amount
		a.unmetBelow += moreKept
		moreKept = a.kept() - before
	}
}

// endLeaving ends the tasks that pass a test, unless they are in gone, and adds them to it.
func (l *ledger) endLeaving(tasks []Task, leaves func(*Task) bool, gone map[uint32]bool) {
	for i := range tasks {
		if t := &tasks[i]; !gone[t.Number] && leaves(t) {
			l.post(t.Role, t.Resources, ends)
			gone[t.Number] = true
		}
	}
}

// setAside takes what a plan keeps off the cluster's account. A plan may never start, so it satisfies no
// guarantee.
func (l *ledger) setAside(amounts resource.Quantities) {
	for _, q := range pick(amounts, l.names) {
		if a := l.account(wholeCluster, q.Name); a.left != allocator.Unlimited {
			a.left -= q.Amount
		}
	}
}

// shortfalls lists by how much the unlent guarantees could not be met now.
func (l *ledger) shortfalls() (list []shortage) {
	for _, level := range l.levels {
		for _, name := range l.names {
			if a := l.account(level, name); a.slack() < 0 {
				list = append(list, shortage{accountKey{level, name}, -a.slack()})
			}
		}
	}
	return list
}

// setFloors takes some earlier shortfalls as given, as far as they are still there.
func (l *ledger) setFloors(earlier []shortage) {
	l.floors = floors{}
	for _, s := range earlier {
		l.floors[s.accountKey] = min(0, max(-s.amount, l.account(s.role, s.name).slack()))
	}
}

// shortages lists the quota room that the demand lacks for some resources: under each limit above it,
// beside the unlent guarantees there, and in the cluster's headroom.
func (l *ledger) shortages(need resource.Resources) (list []shortage) {
	type charged struct {
		accountKey
		slack resource.Scalar // before
	}
	var accounts []charged
	for _, name := range l.names {
		for _, level := range l.levels {
			if a := l.account(level, name); a.left != allocator.Unlimited && counts(need, level, name) {
				accounts = append(accounts, charged{accountKey{level, name}, a.slack()})
			}
		}
	}

	l.post(l.role, need, starts)
	for _, c := range accounts {
		a := l.account(c.role, c.name)
		var lack resource.Scalar
		if c.role != wholeCluster { // whether the cluster has room is for the slaves to say
			lack = -a.left
		}
		takesFromOthers := a.unmetBelow > 0 && a.slack() < c.slack
		if takesFromOthers {
			lack = max(lack, l.floors[c.accountKey]-a.slack())
		}
		if lack > 0 {
			list = append(list, shortage{c.accountKey, lack})
		}
	}
	l.post(l.role, need, ends)
	return list
}

// counts reports whether using some resources would be charged to an account.
func counts(r resource.Resources, level, name string) bool {
	return slices.ContainsFunc(r, func(e resource.Resource) bool {
		if e.Name != name || e.Revocable {
			return false
		}
		return !e.Reserved() || resource.IsDescendant(level, e.Role())
	})
}

// sumOf adds shortages up by scalar. A task that frees room at any level lowers the sum.
func sumOf(list []shortage) resource.Quantities {
	return addUp(list, func(s shortage) resource.Quantities { return resource.Quantities{{Name: s.name, Amount: s.amount}} })
}

// roomAt returns what the demand's role may take at one level, beside the unlent guarantees of other roles.
func (l *ledger) roomAt(top, name string) resource.Scalar {
	a := l.account(top, name)
	if a.left == allocator.Unlimited {
		return allocator.Unlimited
	}
	own := a.unmetBelow - l.keptForOthers(top, name)
	return max(0, min(a.left, own+max(0, a.slack())))
}

// keptForOthers returns what is kept below a level for guarantees that the demand would not satisfy.
func (l *ledger) keptForOthers(top, name string) resource.Scalar {
	var own resource.Scalar
	for _, level := range l.levels[:slices.Index(l.levels, top)] {
		a := l.account(level, name)
		own = a.kept() - max(0, a.unmetBelow-own)
	}
	return l.account(top, name).unmetBelow - own
}

// keptForOwn returns what is kept in the cluster for the unlent guarantees that the demand would satisfy.
func (l *ledger) keptForOwn(name string) resource.Scalar {
	return l.account(wholeCluster, name).unmetBelow - l.keptForOthers(wholeCluster, name)
}

// tightestLimit returns the highest role whose limit leaves the demand least of a scalar, and how much.
// kept, which may be nil, is what kept rooms take of each role.
func (l *ledger) tightestLimit(name string, kept map[string]resource.Quantities) (role string, room resource.Scalar) {
	room = allocator.Unlimited
	for _, level := range l.levels[:len(l.levels)-1] {
		if left := max(0, l.roomAt(level, name)-kept[level].Get(name)); left <= room {
			role, room = level, left
		}
	}
	return role, room
}

// asResources returns amounts as unreserved resources.
func asResources(amounts resource.Quantities) (r resource.Resources) {
	for _, q := range amounts {
		r = r.Add(resource.Resources{resource.NewScalar(q.Name, q.Amount)})
	}
	return r
}
