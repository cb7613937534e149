package console

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/api/console/host"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
)

const (
	maxIndent   = 4
	rolesEvents = 20
)

type rolesPage struct {
	Kinds       []string
	Roles       []*roleRow
	Pager       pager
	Preempted   int
	Preemptions []eventRow
}

// A roleRow is a role together with the roles below it.
type roleRow struct {
	registry.RoleRecord
	Indent  int
	Waiting int // items in the queue, with the infeasible ones
	Badge   badge
	Gauges  []gauge

	parent     *roleRow
	used       mastercore.Load
	infeasible int             // they claim no share
	share      float64         // of the cluster, by weight
	rivals     resource.Scalar // the weights of the active children, and its own if it has work itself
}

func (r *roleRow) active() bool { return r.used != mastercore.Load{} || r.Waiting > r.infeasible }

func buildRoles(q *request) (any, error) {
	if err := q.check(access.ViewCluster, access.Object{}); err != nil {
		return nil, err
	}
	total := q.snap.figures.Total
	p := &rolesPage{Kinds: []string{"CPU", "Memory"}, Preempted: int(q.snap.figures.Preemptions)}
	kinds := []string{resource.CPUs, resource.Mem}
	if total.Get(resource.GPUs) > 0 {
		p.Kinds, kinds = append(p.Kinds, "GPU"), append(kinds, resource.GPUs)
	}
	var err error
	if p.Roles, p.Pager, err = paged(q, q.roleTree()); err != nil {
		return nil, err
	}
	for _, r := range p.Roles {
		r.measure(kinds, total)
	}
	p.Preemptions = q.events(rolesEvents, func(e *host.Event) bool { return e.Name == "task preempted" })
	return p, nil
}

// roleTree returns the roles that have settings, frameworks or work, each before its children.
func (q *request) roleTree() []*roleRow {
	root := &roleRow{share: 1}
	rows := map[string]*roleRow{}
	var get func(name string) *roleRow
	get = func(name string) *roleRow {
		if rows[name] == nil {
			r := &roleRow{RoleRecord: registry.RoleRecord{Role: name, Weight: registry.DefaultWeight}, parent: root}
			if i := strings.LastIndexByte(name, '/'); i > 0 {
				r.parent = get(name[:i])
				r.Indent = min(r.parent.Indent+1, maxIndent)
			}
			rows[name] = r
		}
		return rows[name]
	}
	for record := range q.snap.view.Roles() {
		r := get(record.Role)
		r.RoleRecord = *record
		r.Weight = cmp.Or(r.Weight, registry.DefaultWeight)
	}
	for f := range q.snap.view.Frameworks() {
		if !f.Completed && q.seesFramework(&f.Framework) {
			for _, role := range f.Roles {
				// The batch launcher stays in the role of every job that it has had.
				if f.Name != frameworknames.Batch || role == resource.AnyRole {
					get(role)
				}
			}
		}
	}
	charge := func(role string, load mastercore.Load, waiting int) {
		own := get(role)
		own.rivals = own.Weight
		for r := own; r != root; r = r.parent {
			r.used.Add(load)
			r.Waiting += waiting
		}
	}
	for role, load := range q.snap.usage.Roles {
		charge(role, load, 0)
	}
	for i := range q.snap.queue {
		switch d := &q.snap.queue[i]; {
		case d.Position > 0:
			charge(d.Role, mastercore.Load{}, 1)
		case d.State == offer.DemandInfeasible:
			for r := get(d.Role); r != root; r = r.parent {
				r.Waiting++
				r.infeasible++
			}
		}
	}
	// No role name has a zero byte, so this order keeps each subtree together.
	list := slices.SortedFunc(maps.Values(rows), func(a, b *roleRow) int {
		return cmp.Compare(strings.ReplaceAll(a.Role, "/", "\x00"), strings.ReplaceAll(b.Role, "/", "\x00"))
	})
	for _, r := range list {
		if r.active() {
			r.parent.rivals += r.Weight
		}
	}
	for _, r := range list {
		if r.active() {
			r.share = r.parent.share * r.Weight.Float() / r.parent.rivals.Float()
		}
	}
	return list
}

// measure sets the gauges and the badge.
func (r *roleRow) measure(kinds []string, total resource.Quantities) {
	var atLimit, belowGuarantee, aboveShare bool
	for _, kind := range kinds {
		whole, guarantee, limit := total.Get(kind), r.Guarantee.Get(kind), r.Limit.Get(kind)
		used, _ := amountOf(r.used, kind)
		share := resource.Scalar(math.Round(r.share * float64(whole)))
		if limit > 0 {
			share = min(share, limit)
		}
		g := gauge{Percent: percent(used.Float(), whole.Float()), Caption: amount(kind, used) + " used"}
		for _, m := range []struct {
			class string
			at    resource.Scalar
		}{{"guarantee", guarantee}, {"share", share}, {"limit", limit}} {
			if m.at > 0 {
				g.Marks = append(g.Marks, mark{m.class, percent(m.at.Float(), whole.Float())})
				g.Caption += " · " + m.class + "\u00a0" + strings.ReplaceAll(amount(kind, m.at), " ", "\u00a0")
			}
		}
		r.Gauges = append(r.Gauges, g)
		atLimit = atLimit || limit > 0 && used >= limit
		belowGuarantee = belowGuarantee || used < guarantee
		aboveShare = aboveShare || used > max(share, guarantee)
	}
	switch {
	case !r.active() && r.infeasible > 0:
		r.Badge = badge{bad, "Cannot start"}
	case !r.active():
		r.Badge = badge{idle, "Idle"}
	case atLimit:
		r.Badge = badge{warn, "At its limit"}
	case belowGuarantee && r.Waiting > r.infeasible:
		r.Badge = badge{warn, "Below guarantee"}
	case aboveShare:
		r.Badge = badge{busy, "Above its share"}
	default:
		r.Badge = badge{good, "Within its share"}
	}
}

// Preempts says what the role may take back from others.
func (r *roleRow) Preempts() string {
	if r.Preempt == offer.PreemptNone {
		return ""
	}
	return "preempts for its " + r.Preempt.String()
}
