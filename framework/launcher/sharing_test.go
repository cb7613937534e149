package launcher_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/allocator"
	"github.com/meros-project/meros/offer/resource"
)

const day = 24 * time.Hour

// sleeper is a task that runs for d in a cluster made by shared.
func sleeper(id string, cpus int, d time.Duration) launcher.Task {
	t := command(id, fmt.Sprintf("cpus:%d;mem:10", cpus))
	t.Task.Command.Value = "sleep " + d.String()
	return t
}

// bounded is a sleeper that states its duration.
func bounded(id string, cpus int, d time.Duration) launcher.Task {
	t := sleeper(id, cpus, d)
	t.Task.MaxCompletion = d + 5*time.Second
	return t
}

func copies(n int, t launcher.Task) (list []launcher.Task) {
	for i := range n {
		x := t
		x.Task.ID += offer.TaskID(fmt.Sprint("-", i))
		list = append(list, x)
	}
	return list
}

// shared makes a cluster, of slaves with 4 cpus by default, and lets it come up.
func shared(t *testing.T, cfg frameworktest.Config) *frameworktest.Cluster {
	t.Parallel()
	cfg.Runs = func(_ *rand.Rand, task *offer.Task) (time.Duration, offer.Exit) {
		d, err := time.ParseDuration(strings.TrimPrefix(task.Command.Value, "sleep "))
		require.NoError(t, err)
		return d, offer.Exit{}
	}
	c := frameworktest.New(t, cfg)
	c.Run(20 * time.Second)
	return c
}

// A tenant is a launcher in a role.
type tenant struct {
	*launcher.Launcher
	*diary
	f *frameworktest.Framework
}

func newTenant(t *testing.T, c *frameworktest.Cluster, role string, tasks ...launcher.Task) tenant {
	d := newDiary()
	l := start(t, launcher.Config{Core: core.Config{Roles: []string{role}}}, d, tasks...)
	return tenant{l, d, c.Start(framework.Config{Name: role, Roles: []string{role}, FailoverTimeout: day}, l)}
}

func (x tenant) running() (n int) {
	for _, p := range x.f.Processes() {
		if p.Ended.IsZero() {
			n++
		}
	}
	return n
}

func (x tenant) began(id offer.TaskID) time.Time {
	for _, p := range x.f.Processes() {
		if p.Task.ID == id {
			return p.Began
		}
	}
	return time.Time{}
}

func cpus(n int64) resource.Quantities {
	return resource.Quantities{{Name: resource.CPUs, Amount: resource.Units(n)}}
}

// Four roles have two one-minute groups each, and each group needs the whole cluster.
func TestSharing_WholeClusterGangsRunOneAfterAnother(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 8})
	var tenants []tenant
	for i := range 4 {
		x := newTenant(t, c, fmt.Sprint("role", i))
		for _, id := range []string{"a", "b"} {
			require.NoError(t, x.SubmitGroup(launcher.Group{ID: id, Tasks: copies(8, sleeper(id, 4, time.Minute))}))
		}
		tenants = append(tenants, x)
	}
	c.Run(8*time.Minute + 20*time.Second)
	for _, x := range tenants {
		require.Len(t, x.f.Processes(), 16)
		x.f.Expect(frameworktest.AllFinished())
	}
}

func TestSharing_AFrameworkThatAnswersNoOfferDelaysOthersByTwoSeconds(t *testing.T) {
	c := shared(t, frameworktest.Config{})
	held := 0
	c.Start(framework.Config{Name: "hoarder"}, framework.Funcs{OnOffers: func(_ context.Context, _ *framework.Session, offers []offer.Offer) error {
		held += len(offers)
		return nil
	}})
	c.Until(time.Minute, func() bool { return held == 4 })
	x := newTenant(t, c, "*")
	c.Run(time.Second)
	for i := range 5 {
		id, submitted := offer.TaskID(fmt.Sprint("t", i)), c.Now()
		require.NoError(t, x.Submit(sleeper(string(id), 4, time.Second)))
		c.Run(7 * time.Second)
		require.WithinRange(t, x.began(id), submitted, submitted.Add(2*time.Second))
	}
}

// Small tasks keep the only slave busy and always have a backlog.
func TestSharing_ALargeTaskStartsWhileSmallOnesComeAndGo(t *testing.T) {
	for name, tc := range map[string]struct {
		role     string
		priority int
		within   time.Duration
	}{
		"SameLauncherByPriority": {"", 10, 15 * time.Second},
		"SameLauncherByAge":      {"", 0, time.Minute},
		"SameRole":               {"small", 10, 15 * time.Second},
		"OtherRole":              {"large", 0, 15 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			c := shared(t, frameworktest.Config{Slaves: 1})
			small := newTenant(t, c, "small")
			large := small
			if tc.role != "" {
				large = newTenant(t, c, tc.role)
			}
			var submitted time.Time
			for i := range 50 {
				require.NoError(t, small.Submit(sleeper(fmt.Sprint("s", i), 1, 10*time.Second)))
				if i == 15 {
					big := sleeper("big", 4, time.Second)
					big.Priority, submitted = tc.priority, c.Now()
					require.NoError(t, large.Submit(big))
				}
				c.Run(2 * time.Second)
			}
			require.WithinRange(t, large.began("big"), submitted, submitted.Add(tc.within))
		})
	}
}

// This is the backfill example of docs/scheduling.md.
func TestSharing_BackfillUsesTheGapBeforeAPlan(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 2})
	x := newTenant(t, c, "batch", bounded("first", 4, 10*time.Minute))
	c.Run(time.Second)
	require.NoError(t, x.SubmitGroup(launcher.Group{ID: "gang", Tasks: copies(2, bounded("gang", 4, time.Minute))}))
	c.Run(time.Second)
	require.NoError(t, x.Submit(bounded("long", 4, time.Hour), sleeper("unknown", 4, time.Second), bounded("short", 4, 5*time.Minute)))
	c.Run(5 * time.Second)
	require.Equal(t, 2, x.running())
	require.NotZero(t, x.began("short"))

	gang, _ := x.Explain("gang-0")
	require.NotNil(t, gang.Demand)
	require.Equal(t, offer.DemandPlanned, gang.Demand.State)
	require.Equal(t, 1, gang.Demand.Position)
	require.NotEmpty(t, gang.Demand.Lacks)
	require.WithinDuration(t, x.began("first").Add(10*time.Minute+35*time.Second), gang.Demand.Start, 10*time.Second, "with half of its own limit")
	require.Equal(t, gang.Demand.Message, gang.Why)
	long, _ := x.Explain("long")
	require.Equal(t, 3, long.Demand.Position, "behind the two tasks of the gang")

	c.Run(12 * time.Minute)
	require.WithinDuration(t, x.began("first").Add(10*time.Minute), x.began("gang-0"), time.Second)
	require.True(t, x.began("long").After(x.began("gang-0")))
	require.True(t, x.began("unknown").After(x.began("gang-0")))
}

func TestSharing_AnInfeasibleTaskHoldsNothing(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 2})
	x := newTenant(t, c, "a", sleeper("huge", 5, day))
	c.Run(3 * time.Second)
	other := newTenant(t, c, "b", copies(8, sleeper("t", 1, day))...)
	c.Run(3 * time.Second)
	require.Equal(t, 8, other.running())
	w, _ := x.Explain("huge")
	require.Equal(t, offer.DemandInfeasible, w.Demand.State)
}

func TestSharing_AGuaranteeIsReclaimedOnlyWithPreemption(t *testing.T) {
	c := shared(t, frameworktest.Config{})
	batch := newTenant(t, c, "batch", copies(16, sleeper("b", 1, day))...)
	c.Until(time.Minute, func() bool { return batch.running() == 16 })
	c.SetRole(frameworktest.Role{Name: "web", Guarantee: cpus(6)})
	web := newTenant(t, c, "web", copies(10, sleeper("w", 1, time.Minute))...)
	c.Run(time.Minute)
	require.Equal(t, 16, batch.running())
	w, _ := web.Explain("w-0")
	require.NotEmpty(t, w.Demand.Lacks)

	c.SetRole(frameworktest.Role{Name: "web", Guarantee: cpus(6), Preempt: offer.PreemptGuarantee})
	c.Run(30 * time.Second)
	require.Equal(t, []int{6, 10}, []int{web.running(), batch.running()})
	require.Len(t, batch.Waiting(100), 6, "the victims are queued again, although no failure is retried")
	require.Empty(t, batch.ended)

	c.SetRole(frameworktest.Role{Name: "web"})
	c.Until(10*time.Minute, func() bool { return len(web.ended) == 10 && batch.running() == 16 })
}

func TestSharing_PriorityPreemptsAGangAsAWhole(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 2})
	x := newTenant(t, c, "team")
	require.NoError(t, x.SubmitGroup(launcher.Group{ID: "g", Tasks: copies(2, sleeper("g", 4, time.Hour))}))
	polite, urgent := sleeper("polite", 4, time.Second), sleeper("urgent", 4, time.Minute)
	polite.Priority, urgent.Priority, urgent.Preempt = 5, 10, true
	c.Run(5 * time.Second)
	require.NoError(t, x.Submit(polite))
	c.Run(time.Minute)
	require.Len(t, x.f.Processes(), 2, "a priority alone preempts nothing")

	require.NoError(t, x.Submit(urgent))
	c.Run(20 * time.Second)
	require.NotZero(t, x.began("urgent"))
	require.Equal(t, 1, x.running())
	require.Contains(t, x.lines, "g-0 retrying TASK_KILLED")
	require.Contains(t, x.lines, "g-1 retrying TASK_KILLED")
	c.Run(time.Minute)
	require.Equal(t, 2, x.running())
	require.WithinDuration(t, x.began("g-0.2"), x.began("g-1.2"), time.Second)
}

func TestSharing_PreemptionKeepsADisruptionBudget(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 1})
	instance, urgent := sleeper("web", 1, day), sleeper("urgent", 1, day)
	instance.Task.Budget = offer.Budget{Name: "web", MinRunning: 3}
	urgent.Priority, urgent.Preempt = 1, true
	web := newTenant(t, c, "team", copies(4, instance)...)
	c.Run(5 * time.Second)
	x := newTenant(t, c, "team", copies(3, urgent)...)
	c.Run(time.Minute)
	require.Equal(t, []int{3, 1}, []int{web.running(), x.running()})

	// The change is lost with the leader, and reaches the next one.
	c.KillLeader(time.Second)
	require.NoError(t, web.SetBudget(offer.Budget{Name: "web", MinRunning: 2}))
	c.Run(3 * time.Minute)
	require.Equal(t, []int{2, 2}, []int{web.running(), x.running()})
	require.ErrorContains(t, web.SetBudget(offer.Budget{MinRunning: 1}), "Budget.Name")
	require.ErrorContains(t, web.SetBudget(offer.Budget{Name: "web", MinRunning: -1}), "min running -1")
}

func TestSharing_TheQueueKeepsItsOrderAcrossAFailover(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 1})
	x := newTenant(t, c, "batch")
	for i := range 5 {
		require.NoError(t, x.Submit(sleeper(fmt.Sprint("t", 9-i), 4, time.Minute)))
		c.Run(3 * time.Second)
	}
	c.KillLeader(time.Second)
	c.Until(10*time.Minute, func() bool { return len(x.ended) == 5 })
	var order []offer.TaskID
	for _, p := range x.f.Processes() {
		order = append(order, p.Task.ID)
	}
	require.Equal(t, []offer.TaskID{"t9", "t8", "t7", "t6", "t5"}, order)
}

func TestPlacement_ConstraintsAndPoliciesHoldOnGrants(t *testing.T) {
	rack := func(name string) frameworktest.SlaveGroup {
		return frameworktest.SlaveGroup{Count: 2, Attributes: []offer.Attribute{{Name: "rack", Text: name}}}
	}
	for name, tc := range map[string]struct {
		policy     launcher.Policy
		constraint launcher.Constraint
		group      bool
		racks      []int // tasks on each, in any order
		slaves     int
	}{
		"Spread":       {racks: []int{2, 2, 2}, slaves: 6},
		"BestFit":      {policy: launcher.BestFit, slaves: 2},
		"Unique":       {policy: launcher.BestFit, constraint: launcher.Constraint{Field: "hostname", Op: launcher.Unique}, slaves: 6},
		"GroupBy":      {policy: launcher.BestFit, constraint: launcher.Constraint{Field: "rack", Op: launcher.GroupBy}, racks: []int{2, 2, 2}},
		"GroupByTwo":   {constraint: launcher.Constraint{Field: "rack", Op: launcher.GroupBy, Value: "2"}, racks: []int{3, 3, 0}},
		"Cluster":      {constraint: launcher.Constraint{Field: "rack", Op: launcher.Cluster}, racks: []int{6, 0, 0}},
		"Unlike":       {constraint: launcher.Constraint{Field: "rack", Op: launcher.Unlike, Value: "[ab]"}, racks: []int{6, 0, 0}},
		"GroupMaxPer":  {group: true, policy: launcher.BestFit, constraint: launcher.Constraint{Field: "rack", Op: launcher.MaxPer, Value: "2"}, racks: []int{2, 2, 2}},
		"GroupCluster": {group: true, constraint: launcher.Constraint{Field: "rack", Op: launcher.Cluster}, racks: []int{6, 0, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			c := shared(t, frameworktest.Config{SlaveGroups: []frameworktest.SlaveGroup{rack("a"), rack("b"), rack("c")}})
			task := sleeper("web", 1, day)
			task.Set, task.Policy, task.Ports = "web", tc.policy, 2
			if tc.constraint.Op != 0 {
				task.Constraints = []launcher.Constraint{tc.constraint}
			}
			x := newTenant(t, c, "web")
			c.Run(time.Second)
			if tc.group {
				require.NoError(t, x.SubmitGroup(launcher.Group{ID: "g", Tasks: copies(6, task)}))
			} else {
				require.NoError(t, x.Submit(copies(6, task)...))
			}
			c.Run(3 * time.Second)
			require.Equal(t, 6, x.running())
			racks, slaves := make([]int, 3), map[int]bool{}
			for _, p := range x.f.Processes() {
				racks[p.Slave/2]++
				slaves[p.Slave] = true
			}
			if tc.racks != nil {
				require.ElementsMatch(t, tc.racks, racks)
			}
			if tc.slaves > 0 {
				require.Len(t, slaves, tc.slaves)
			}
		})
	}
}

// plainAllocator has only the methods of allocator.Allocator.
type plainAllocator struct{ allocator.Allocator }

func TestSharing_WithoutAPlannerTheLauncherUsesPlainOffers(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 2, NewAllocator: func(cfg allocator.Config) allocator.Allocator {
		return plainAllocator{allocator.New(cfg)}
	}})
	x := newTenant(t, c, "batch", sleeper("first", 4, 5*time.Second))
	require.NoError(t, x.SubmitGroup(launcher.Group{ID: "g", Tasks: copies(2, sleeper("g", 4, time.Second))}))
	c.Run(2 * time.Second)
	require.False(t, x.Session().SupportsDemands())
	w, _ := x.Explain("g-0")
	require.Nil(t, w.Demand)
	require.Contains(t, w.Why, "resources are set aside for it until")
	c.Until(time.Minute, func() bool { return len(x.ended) == 3 })
}

// Three roles submit groups and tasks of mixed priorities, some of which preempt, while faults strike.
func TestSharing_AllWorkFinishesThroughFaults(t *testing.T) {
	for seed := range seeds(t, 10) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			c := shared(t, frameworktest.Config{Seed: uint64(seed + 1)})
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			retry := &launcher.Retry{Failures: launcher.Forever}
			var tenants []tenant
			for i := range 3 {
				x := newTenant(t, c, fmt.Sprint("role", i))
				for j := range 4 {
					d := time.Duration(5+random.IntN(20)) * time.Second
					g := launcher.Group{ID: fmt.Sprint("g", j), Retry: retry, Tasks: copies(4, bounded(fmt.Sprint("g", j), 1+random.IntN(4), d))}
					require.NoError(t, x.SubmitGroup(g))
				}
				tenants = append(tenants, x)
			}
			for round := range 3 {
				c.Trouble(time.Minute)
				for _, x := range tenants {
					task := sleeper(fmt.Sprint("t", round), 1+random.IntN(4), 10*time.Second)
					task.Priority, task.Preempt, task.Retry = round, true, retry
					require.NoError(t, x.Submit(copies(3, task)...))
				}
			}
			for _, x := range tenants {
				c.Until(time.Hour, func() bool { return len(x.ended) == 4*4+3*3 })
				for id, state := range x.ended {
					require.Equal(t, offer.Finished, state, id)
				}
				x.f.Expect(frameworktest.NoDuplicate())
			}
		})
	}
}

// A reservation on its slave must not keep a task from the resources that are reserved for it.
func TestSharing_ATaskWithVolumesRestartsOnASlaveThatIsPlannedForOthers(t *testing.T) {
	c := shared(t, frameworktest.Config{Slaves: 1})
	pg := sleeper("pg", 1, 20*time.Second)
	pg.Volumes, pg.Ports = []launcher.Volume{{Path: "data", Size: resource.Units(100)}}, 1
	pg.Retry = &launcher.Retry{Failures: launcher.Forever, Finished: true}
	db := newTenant(t, c, "db", pg)
	c.Run(5 * time.Second)
	batch := newTenant(t, c, "batch", bounded("first", 2, time.Hour), sleeper("large", 3, time.Second))
	c.Run(5 * time.Second)
	w, _ := batch.Explain("large")
	require.Equal(t, offer.DemandPlanned, w.Demand.State)
	c.Run(20 * time.Second)
	require.WithinDuration(t, db.began("pg").Add(21*time.Second), db.began("pg.2"), 3*time.Second)
}
