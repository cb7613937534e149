package planner

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

// quotaWorld is one slave of 100 cpus with a real allocator, and no planner.
type quotaWorld struct {
	Cluster
	t      *testing.T
	q      *quotas
	roles  map[string]Role
	tasks  []Task
	offers []Offer
}

func newQuotaWorld(t *testing.T) *quotaWorld {
	w := &quotaWorld{t: t, roles: map[string]Role{}}
	v := &view{clock: clock{now: time.Hour}, alloc: allocator.New(allocator.Config{}), cluster: w}
	w.q = &quotas{view: v, index: &index{view: v}, schedule: &schedule{}, queue: &queue{},
		kept:    &keptRooms{byRole: map[string]resource.Quantities{}, byClient: map[allocator.Client]keptSum{}},
		lending: &lending{byRole: map[string]amounts{}}}
	w.q.index.slaves.ensure(1).presence = Open

	roles := []string{"a", "a/x", "a/y", "b"}
	w.apply(allocator.SlaveAdded{Slave: *w.Slave(1).Slave})
	w.apply(allocator.FrameworkAdded{Framework: offer.Framework{ID: "f", Roles: roles}, Suppressed: roles})
	return w
}

func (w *quotaWorld) State() State          { return State{Quotas: len(w.roles) > 0, Offers: len(w.offers)} }
func (w *quotaWorld) Role(name string) Role { return w.roles[name] }

func (w *quotaWorld) Slave(uint32) Slave {
	return Slave{Slave: &offer.Slave{ID: "s", Hostname: "s", Resources: cpusOf(100)}, Presence: Open}
}

func (w *quotaWorld) Offers(_ uint32, yield func(Offer) bool) { slices.Values(w.offers)(yield) }

func (w *quotaWorld) Tasks(of TaskSet, _ uint32, out []Task) []Task {
	return append(out, filter(w.tasks, func(t Task) bool { return of == OnSlave || t.Killed })...)
}

// As searchRules, the world counts on every dying task and takes no kept room.
func (w *quotaWorld) mayTake(*keptRoom) bool    { return false }
func (w *quotaWorld) leavesInTime(*Task) bool   { return true }
func (w *quotaWorld) leavesAnyway(t *Task) bool { return t.Killed }
func (w *quotaWorld) tasksOn(uint32) []Task     { return w.tasks }

func cpusOf(n int64) resource.Resources {
	return resource.Resources{resource.NewScalar(resource.CPUs, resource.Units(n))}
}

func demandOf(role string, n int64) *demand {
	d := &demand{client: &client{Client: allocator.Client{Framework: "f", Role: role}}}
	d.units = []unit{{resources: cpusOf(n), count: 1}}
	d.span = never
	return d
}

func (w *quotaWorld) apply(ev allocator.Event) {
	require.NoError(w.t, w.q.alloc.Apply(time.Unix(1, 0), ev))
}

func (w *quotaWorld) set(role string, r Role) {
	w.roles[role] = r
	w.apply(allocator.RoleSet{Role: role, Limit: r.Limit, Guarantee: r.Guarantee})
}

func (w *quotaWorld) limit(role string, n int64) { w.set(role, Role{Limit: cpusOf(n).Quantities()}) }

func (w *quotaWorld) allot(role string, n int64) resource.Resources {
	w.q.alloc.Grant(allocator.Allotment{Framework: "f", Role: role, Slave: "s", Resources: cpusOf(n)})
	return cpusOf(n)
}

func (w *quotaWorld) offer(role string, n int64, g *Grant) {
	w.offers = append(w.offers, Offer{Role: role, Resources: w.allot(role, n), Made: w.q.now, Grant: g})
}

func (w *quotaWorld) keep(role string, n int64) {
	w.q.kept.add(&keptRoom{who: allocator.Client{Role: role}, resources: cpusOf(n), booking: &plan{need: cpusOf(n).Quantities()}})
}

func (w *quotaWorld) planOf(kind planKind, d *demand) *plan {
	return &plan{kind: kind, demand: d, who: d.client.Client, need: d.next(), start: w.q.now,
		slots: []slot{{slave: 1, got: d.units[0].resources}}}
}

func (w *quotaWorld) book(kind planKind, d *demand) {
	w.q.schedule.plans = append(w.q.schedule.plans, w.planOf(kind, d))
}

// The table of the type quotas, under a limit: a demand needs all of it, and one commitment has a part.
func TestQuotas_Commitments(t *testing.T) {
	commitments := map[string]func(*quotaWorld){
		"nothing":     func(*quotaWorld) {},
		"plain offer": func(w *quotaWorld) { w.offer("a", 3, nil) },
		"grant":       func(w *quotaWorld) { w.offer("a", 3, &Grant{batch: &batch{terms: terms{span: time.Minute}}}) },
		"dying task": func(w *quotaWorld) {
			w.tasks = []Task{{Number: 1, Role: "a", Resources: w.allot("a", 3), Killed: true}}
		},
		"preemption": func(w *quotaWorld) { w.book(planPreempt, demandOf("a", 3)) },
		"plan":       func(w *quotaWorld) { w.book(planTimed, demandOf("a", 3)) },
		"kept room":  func(w *quotaWorld) { w.keep("a", 3) },
		"loan":       func(w *quotaWorld) { w.q.lending.count(1, "a", amountsOf(cpusOf(3)), 1) },
	}
	questions := []struct {
		name   string
		counts []string
		lacks  func(*quotaWorld, *demand) bool
	}{
		{"rooms", []string{"plain offer", "grant", "dying task", "preemption", "plan", "kept room"}, func(w *quotaWorld, d *demand) bool {
			return !w.q.lack(d, nil, d.next()).none()
		}},
		{"rooms of a borrower", []string{"plain offer", "grant", "dying task", "preemption", "plan", "kept room", "loan"}, func(w *quotaWorld, d *demand) bool {
			d.borrows = true
			return !w.q.lack(d, nil, d.next()).none()
		}},
		{"headroomFreedAt", []string{"grant", "dying task"}, func(w *quotaWorld, d *demand) bool {
			return w.q.headroomFreedAt(w.planOf(planTimed, d), nil) > w.q.now
		}},
		{"forSearch", []string{"grant", "preemption", "kept room"}, func(w *quotaWorld, d *demand) bool {
			l, _ := w.q.forSearch(d, nil, promptly, w)
			return len(l.shortages(cpusOf(10))) > 0
		}},
		{"usageOf its own role", []string{"grant", "preemption"}, (*quotaWorld).seesUsage},
		{"usageOf another role", nil, func(w *quotaWorld, _ *demand) bool { return w.seesUsage(demandOf("b", 1)) }},
		{"planShortages", []string{"plain offer", "grant", "dying task", "kept room"}, func(w *quotaWorld, d *demand) bool {
			pl := w.planOf(planPreempt, d)
			return len(w.q.planShortages(pl, pl.slots)) > 0
		}},
		{"claimed", []string{"plain offer", "grant"}, func(w *quotaWorld, _ *demand) bool {
			w.book(planPreempt, demandOf("a", 7))
			return w.q.claimed("a", w.allot("a", 3))
		}},
		{"forecast", []string{"grant", "dying task"}, func(w *quotaWorld, _ *demand) bool {
			copied := w.q.forecast([]string{"a"}, []Waiting{{Role: "a"}}, nil)
			return copied.accounts[accountKey{"a", resource.CPUs}].left < resource.Units(10)
		}},
	}

	for _, question := range questions {
		for name, commit := range commitments {
			w := newQuotaWorld(t)
			w.limit("a", 10)
			commit(w)

			assert.Equal(t, slices.Contains(question.counts, name), question.lacks(w, demandOf("a", 10)), "%s with %s", question.name, name)
		}
	}
}

// seesUsage reports whether a demand's search finds that role a consumes anything.
func (w *quotaWorld) seesUsage(d *demand) bool {
	back := w.q.returningRoom(func(*Task) bool { return false })
	return len(w.q.usageOf("a", d, back, func(pl *plan, _ string) resource.Quantities { return pl.need }).consumed) > 0
}

func TestQuotas_PlansKeepHeadroom(t *testing.T) {
	w := newQuotaWorld(t)
	w.set("b", Role{Guarantee: cpusOf(90).Quantities()})
	w.book(planPreempt, demandOf("a/y", 3))
	d := demandOf("a/x", 9)

	assert.Equal(t, quotaLack{headroom: cpusOf(2).Quantities()}, w.q.lack(d, nil, d.next()))
	assert.False(t, w.q.owedToOthers("a/x", d.next()), "the guarantee alone leaves room")
	assert.Equal(t, never, w.q.headroomFreedAt(w.planOf(planTimed, d), nil))

	later := w.planOf(planPreempt, d)
	assert.Empty(t, w.q.planShortages(later, later.slots), "when it is due")
	later.start += time.Minute
	assert.NotEmpty(t, w.q.planShortages(later, later.slots), "ahead of time")
}

// A sibling's kept room may make the parent's limit the tightest.
func TestQuotas_KeptRoomCountsUnderEveryLimit(t *testing.T) {
	for keeper, want := range map[string]struct {
		room     int64
		limiting string
	}{"a/y": {2, "a"}, "a/x": {1, "a/x"}, "b": {4, "a/x"}} {
		w := newQuotaWorld(t)
		w.limit("a", 5)
		w.limit("a/x", 4)
		w.keep(keeper, 3)
		d := demandOf("a/x", 4)

		assert.Equal(t, resource.Units(want.room), w.q.rooms(d, nil)[0].Limit, keeper)
		assert.Equal(t, want.limiting, w.q.limiting(d, resource.CPUs), keeper)
	}
}

func TestQuotas_AllocatorWithoutBalance(t *testing.T) {
	w := newQuotaWorld(t)
	w.limit("a", 8)
	w.set("b", Role{Guarantee: cpusOf(90).Quantities()})
	w.allot("a/y", 3)
	w.q.alloc = struct{ allocator.Planning }{w.q.alloc}

	assert.Equal(t, []shortage{
		{accountKey{"a", resource.CPUs}, resource.Units(4)},
		{accountKey{wholeCluster, resource.CPUs}, resource.Units(2)},
	}, w.q.newLedger(demandOf("a/x", 9)).shortages(cpusOf(9)))
}

func TestQuotas_CostNothingWhileNoneIsSet(t *testing.T) {
	w := newQuotaWorld(t)
	d := demandOf("a", 1)
	w.book(planPreempt, d)
	pl := w.q.schedule.plans[0]
	w.q.alloc = nil // any call would panic

	allocations := testing.AllocsPerRun(10, func() {
		w.q.lack(d, nil, pl.need)
		w.q.planShortages(pl, pl.slots)
		w.q.claimed("a", pl.slots[0].got)
	})

	assert.Zero(t, allocations)
	assert.Zero(t, w.q.work.used)
}

// A second reader of the allocator's accounts would choose for itself which commitments count.
func TestQuotas_AloneReadTheAllocatorsAccounts(t *testing.T) {
	own := []string{"quota.go", "quota_room.go", "quota_future.go", "ledger.go"}
	names, err := filepath.Glob("*.go")
	require.NoError(t, err)
	require.Subset(t, names, own)

	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)

		isOwn := slices.Contains(own, name)
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.Ident:
				assert.False(t, isOwn && node.Name == "Planner", "%s must work without a Planner", name)
			case *ast.SelectorExpr:
				from, _ := node.X.(*ast.Ident)
				isType := from != nil && from.Name == "allocator"
				reads := !isType && slices.Contains([]string{"Room", "Balance", "Reservable"}, node.Sel.Name)
				assert.False(t, reads && !isOwn, "%s reads %s: ask quotas instead", name, node.Sel.Name)
			}
		}
	}
}
