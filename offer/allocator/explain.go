package allocator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// Limits of one call of Explain.
const (
	// MaxExplained limits the (role, slave) pairs that are examined; Explanation.Unseen counts the
	// rest.
	MaxExplained = 1 << 17
	// MaxFindings bounds Explanation.Findings; Explanation.More counts the others.
	MaxFindings = 64
	// maxCompared limits the constraint evaluations that are not answered from the cache.
	maxCompared = 1000
	// maxRivals limits the clients that are tested for coming first.
	maxRivals = 4096
	// maxNamed bounds lists inside of a Finding.
	maxNamed = 3
)

// A Cause says why a slave's resources are not offered to a framework, or that they are. Causes are
// numbered in the order in which a run checks them.
type Cause uint8

// The causes. Those up to TooManyOffers concern the framework and are the same for all slaves.
const (
	// NotSubscribed: the framework is not subscribed to the role.
	NotSubscribed Cause = iota + 1
	// Inactive: the framework is disconnected or otherwise inactive.
	Inactive
	// SuppressedRole: the framework wants no offers in the role.
	SuppressedRole
	// TooManyOffers: the framework has reached Config.MaxOutstanding. Want is the number of
	// outstanding offers, and Have is the limit.
	TooManyOffers
	// NoSlaves: there is no slave at all.
	NoSlaves
	// SlaveInactive: the slave is draining, deactivated or not connected.
	SlaveInactive
	// NotListed: the slave's host, Of, is not on the whitelist.
	NotListed
	// Constrained: the slave does not meet the constraints of the role; see Miss.
	Constrained
	// NotCompared: no run has checked the constraints against the slave yet, and there are too many
	// such slaves to check now.
	NotCompared
	// ScarceKind: the slave has some of Of, which is scarce, and the framework has not asked for it.
	ScarceKind
	// Remote: the slave is in the region Of, and the framework is not RegionAware.
	Remote
	// Reserved: the missing resources are reserved for the role Of, and Resources lists some of
	// them. The framework can use Have of the scalar Name, and needs Want.
	Reserved
	// Hidden: the missing resources need a Capability that the framework lacks. Resources, Name,
	// Have and Want are as for Reserved.
	Hidden
	// Filtered: the framework has declined Resources, and the filter expires after Wait.
	Filtered
	// OverLimit: the limit of the role Of leaves Have of the scalar Name, and Want is needed. Limit
	// and Consumed are the role's.
	OverLimit
	// KeptBack: quota guarantees, some of which are in Promises, leave Have of the scalar Name, and
	// Want is needed.
	KeptBack
	// BelowMinimum: the slave has Have of the scalar Name for the framework, but the minimum
	// allocatable, Set, requires Want. Total is the amount if nothing were allocated.
	BelowMinimum
	// NotNeeded: the free resources meet none of the framework's requests. Set is the closest
	// request; Name, Have, Want and Total are as for BelowMinimum.
	NotNeeded
	// OthersTurn: Rival comes first or, if its Resources are not empty, holds the missing resources.
	OthersTurn
	// Holding: the framework already holds Resources there, offered or used, and nothing else is
	// free. Offers counts its outstanding offers if Config.MaxOutstanding is set.
	Holding
	// NextRun: the framework will be offered Resources, or more, in the next run.
	NextRun
)

var causes = [...]string{NotSubscribed: "not-subscribed", Inactive: "inactive", SuppressedRole: "suppressed", TooManyOffers: "too-many-offers",
	NoSlaves: "no-slaves", SlaveInactive: "slave-inactive", NotListed: "not-listed", Constrained: "constrained", NotCompared: "not-compared",
	ScarceKind: "scarce", Remote: "remote", Reserved: "reserved", Hidden: "hidden", Filtered: "filtered", OverLimit: "over-limit",
	KeptBack: "kept-back", BelowMinimum: "below-minimum", NotNeeded: "not-needed", OthersTurn: "others-turn", Holding: "holding", NextRun: "next-run"}

// String returns the cause in one word, for programs and logs.
func (c Cause) String() string {
	if c < NotSubscribed || c > NextRun {
		return fmt.Sprintf("cause-%d", uint8(c))
	}
	return causes[c]
}

// A Finding is one cause, with the slaves to which it applies. Its amounts count thousandths.
type Finding struct {
	Cause    Cause
	Role     string          // the framework's role that the finding is about
	Slaves   int             // the number of slaves to which it applies
	Examples []offer.SlaveID // at most 3 of them, with the largest shortfall or longest wait first

	// The other fields depend on the cause, and describe the slave with the smallest shortfall.
	Slave      offer.SlaveID // empty if the cause concerns only the framework
	Of         string        // a role, a host, a scarce kind or a region
	Name       string        // a scalar's name; empty if nothing is free
	Want, Have resource.Scalar
	Total      resource.Scalar
	Limit      resource.Scalar
	Consumed   resource.Scalar
	Set        resource.Quantities
	Resources  resource.Resources
	Wait       time.Duration
	Offers     int // outstanding offers, if they are counted
	Miss       *offer.Miss
	Capability offer.Capabilities
	Promises   []Promise
	Rival      *Rival

	Change Change // the smallest change that would remove this cause
}

// A Promise is an unmet quota guarantee for a scalar: the role uses Consumed of Guarantee.
// Both count thousandths.
type Promise struct {
	Role                string
	Guarantee, Consumed resource.Scalar
}

// A Rival is a framework that comes before the one being explained. Level is their closest common
// role ("" is the root). Mine and Its are its two children, roles or frameworks, that lead to them.
// MyShare and ItsShare are those children's weighted dominant shares, in millionths of the cluster.
// Under the Random policy both shares are 0, and the order is drawn for each slave.
type Rival struct {
	Framework         offer.FrameworkID
	Role              string
	Level             string
	Mine, Its         string
	MyShare, ItsShare int64
	Later             bool               // it comes later now; it came first when it got Resources
	Resources         resource.Resources // its allocation on the slave
	random            bool
	guaranteed        bool // it comes first because of its guarantee
}

// An Explanation says why a framework is offered nothing, by role and in the order of Cause.
type Explanation struct {
	Framework offer.FrameworkID
	Role      string        // as asked; empty for all
	Slave     offer.SlaveID // as asked; empty for all
	Slaves    int           // the number of slaves, or 1 if Slave is set
	Findings  []Finding
	More      int // findings beyond MaxFindings
	Unseen    int // (role, slave) pairs beyond MaxExplained
}

// Explain reports why a framework gets no offer in a role on a slave, or that it will get one, and
// what would change that. An empty role means all of the framework's roles, and an empty slave means
// all slaves; equal findings are merged. Findings are independent, so all must be resolved. Times
// are relative to now. It fails if the framework or the slave is unknown.
//
// Explain changes nothing and needs no extra state. One slave costs as much as a run that examines
// it, plus one check of each rival. All slaves cost O(slaves + their allocations), with one walk
// from the role to the root for each, for at most MaxExplained pairs.
func (a *Hierarchical) Explain(now time.Time, framework offer.FrameworkID, role string, on offer.SlaveID) (Explanation, error) {
	out := Explanation{Framework: framework, Role: role, Slave: on}
	f := a.frameworks[framework]
	if f == nil {
		return out, fmt.Errorf("framework %.64q: is not known (allowed: one that is subscribed or holds something)", framework)
	}
	x := &explainer{a: a, out: &out, rows: map[findingKey]int{}, subjects: map[int32]*subject{}}
	if a.clock.started {
		x.now = int64(now.Sub(a.clock.base))
	}
	switch {
	case on == "":
		x.slaves, out.Slaves = a.slaves, len(a.slaveIndex)
	case a.slaveIndex[on] == nil:
		return out, fmt.Errorf("slave %.64q: is not known (allowed: one that is registered)", on)
	default:
		x.slaves, out.Slaves = []*slave{a.slaveIndex[on]}, 1
	}
	if role != "" {
		x.explain(f.client(role), role)
	} else {
		some := false
		for _, c := range f.clients {
			if c.subscribed {
				some = true
				x.explain(c, c.role.name)
			}
		}
		if !some {
			x.explain(nil, "")
		}
	}
	slices.SortStableFunc(out.Findings, func(g, h Finding) int {
		return cmp.Or(cmp.Compare(g.Role, h.Role), cmp.Compare(g.Cause, h.Cause), cmp.Compare(h.Slaves, g.Slaves))
	})
	if n := len(out.Findings); n > MaxFindings {
		out.Findings, out.More = out.Findings[:MaxFindings:MaxFindings], n-MaxFindings
	}
	return out, nil
}

// explainer holds the state of one Explain call.
type explainer struct {
	a          *Hierarchical
	out        *Explanation
	now        int64
	slaves     []*slave
	rows       map[findingKey]int // where in out.Findings; never ranged over
	shortfalls []shortfalls       // parallel to out.Findings

	subjects map[int32]*subject // by client; never ranged over

	found    int // per-slave findings, before merging
	pairs    int
	compared int
	rivals   int
	promised map[string][]Promise // by scalar; never ranged over
}

// shortfalls holds a finding's smallest shortfall and the shortfalls of its example slaves.
type shortfalls struct {
	least int64
	most  [maxNamed]int64
}

// findingKey identifies the findings that are merged into one.
type findingKey struct {
	cause          Cause
	role, of, name string
	capability     offer.Capabilities
	rival          *client
}

// explain adds the findings for one role of the framework. c is nil if the framework has no client
// in that role.
func (x *explainer) explain(c *client, role string) {
	if c == nil || !c.subscribed {
		x.addGlobal(Finding{Cause: NotSubscribed, Role: role, Change: Change{Kind: Subscribe, Role: role}})
		return
	}
	f := c.framework
	if !f.active {
		x.addGlobal(Finding{Cause: Inactive, Role: role, Change: Change{Kind: Reconnect}})
	}
	if c.suppressed {
		x.addGlobal(Finding{Cause: SuppressedRole, Role: role, Change: Change{Kind: Revive, Role: role}})
	}
	if most := x.a.cfg.MaxOutstanding; most > 0 && f.outstanding >= most {
		x.addGlobal(Finding{Cause: TooManyOffers, Role: role, Want: resource.Units(int64(f.outstanding)), Have: resource.Units(int64(most)),
			Change: Change{Kind: AnswerOffers, Amount: resource.Units(int64(f.outstanding - most + 1))}})
	}
	if x.out.Slaves == 0 {
		x.addGlobal(Finding{Cause: NoSlaves, Role: role, Change: Change{Kind: AddSlave}})
	}
	u := x.subject(c)
	u.blocked = !f.active || c.suppressed || x.a.cfg.MaxOutstanding > 0 && f.outstanding >= x.a.cfg.MaxOutstanding
	for _, s := range x.slaves {
		switch {
		case s == nil:
		case x.pairs >= MaxExplained:
			x.out.Unseen++
		default:
			x.pairs++
			x.explainSlave(u, s)
		}
	}
}

// addGlobal adds a finding that applies to all slaves.
func (x *explainer) addGlobal(f Finding) {
	f.Slaves = x.out.Slaves
	x.out.Findings = append(x.out.Findings, f)
	x.shortfalls = append(x.shortfalls, shortfalls{})
}

// add merges a finding about one slave into those with the same key. lack is the shortfall, in a
// unit that depends on the cause.
func (x *explainer) add(u *subject, s *slave, f Finding, rival *client, lack int64) {
	x.found++
	f.Role, f.Slave = u.c.role.name, s.id
	key := findingKey{f.Cause, f.Role, f.Of, f.Name, f.Capability, rival}
	i, ok := x.rows[key]
	if !ok {
		i = len(x.out.Findings)
		x.rows[key] = i
		x.out.Findings = append(x.out.Findings, f)
		x.shortfalls = append(x.shortfalls, shortfalls{least: lack})
	}
	row, known := &x.out.Findings[i], &x.shortfalls[i]
	examples, slaves := row.Examples, row.Slaves+1
	if lack < known.least {
		*row, known.least = f, lack
	}
	at := len(examples)
	for at > 0 && known.most[at-1] < lack {
		at--
	}
	if at < maxNamed {
		examples = slices.Insert(examples, at, s.id)
		examples = examples[:min(len(examples), maxNamed)]
		copy(known.most[at+1:], known.most[at:])
		known.most[at] = lack
	}
	row.Slaves, row.Examples = slaves, examples
}
