package sched

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var (
	busySeed  = flag.Uint64("busy.seed", 1, "the seed of the first busy day")
	busySeeds = flag.Int("busy.seeds", 0, "how many days of 200 to 2,000 slaves and 10 to 600 roles to play, instead of the fixed sample")
)

// play plays a day under all rules.
func (d *Day) play(t *testing.T) *dayRun {
	t.Helper()
	r, err := playDay(t.Context(), d, nil, nil)
	require.NoError(t, err)
	assert.Empty(t, r.Broken)
	t.Logf("%d tasks, %d kills, %.1f %% lost, %.1f %% used, %d planned starts; longest wait within a guarantee %v; largest step %d",
		r.Tasks, r.Kills, 100*r.Lost, 100*r.Utilization, r.Promised, r.Waits[max(0, len(r.Waits)-1):], r.StepWork)
	return r
}

func TestBusyDay_Seeds(t *testing.T) {
	testenv.Integration(t)
	type shape struct {
		seed          uint64
		slaves, roles int
	}
	shapes := []shape{{1, 200, 13}, {2, 200, 120}, {3, 200, 10}, {4, 200, 600}}
	if *busySeeds > 0 {
		shapes = nil
	}
	for seed := *busySeed; len(shapes) < *busySeeds; seed++ {
		random := rand.New(rand.NewPCG(seed, 1))
		shapes = append(shapes, shape{seed, 200 + random.IntN(1801), 10 + random.IntN(591)})
	}

	for _, s := range shapes {
		t.Run(fmt.Sprintf("seed=%d,slaves=%d,roles=%d", s.seed, s.slaves, s.roles), func(t *testing.T) {
			r := GenerateDay(s.seed, s.slaves, s.roles, 10*time.Minute).play(t)
			assert.Positive(t, r.Kills)
			assert.NotEmpty(t, r.Waits)
			assert.Greater(t, r.Utilization, 0.85)
		})
	}
}

// In a fixed day, the cluster fills up at once, and the work in question arrives later.
const later, soon = 20 * time.Second, 6 * time.Second

func newDay() *Day { return &Day{length: later + 2*time.Minute} }

func cpus(n int) size { return size{cpus: n} }

func (d *Day) addSlaves(n int, s size, rack string) {
	d.slaves = append(d.slaves, slices.Repeat([]daySlave{{size: s, rack: rack}}, n)...)
}

// registerLast has the last slaves register after the others.
func (d *Day) registerLast(n int) {
	for i := len(d.slaves) - n; i < len(d.slaves); i++ {
		d.slaves[i].wave++
	}
}

func (d *Day) guarantee(role string, s size) {
	d.roles = append(d.roles, dayRole{name: role, guarantee: s, mode: offer.PreemptGuarantee})
}

// add returns the number of the job.
func (d *Day) add(j dayJob) int {
	j.count = max(j.count, 1)
	d.jobs = append(d.jobs, j)
	return len(d.jobs) - 1
}

// fill adds a rack of slaves, each of which is full with one task of a role.
func (d *Day) fill(n int, s size, rack, role string) int {
	d.addSlaves(n, s, rack)
	return d.add(dayJob{role: role, size: s, count: n, rack: rack})
}

func (r *dayRun) lists(code string) bool {
	return slices.ContainsFunc(r.world.Leading().Problems(), func(p mastercore.Problem) bool { return p.Code == code })
}

func TestBusyDay_GangClearsManySlaves(t *testing.T) {
	testenv.Integration(t)
	d := newDay()
	d.addSlaves(400, cpus(16), "a")
	d.guarantee("ml", cpus(1600))
	d.add(dayJob{role: "batch", size: cpus(1), count: 6400})
	gang := d.add(dayJob{role: "ml", at: later, size: cpus(16), count: 100, gang: true})

	r := d.play(t)
	assert.Less(t, r.waitOf(gang), soon)
	assert.Equal(t, 1600, r.Kills)
}

func TestBusyDay_BorrowersOnFewSlaves(t *testing.T) {
	testenv.Integration(t)
	d := newDay()
	d.addSlaves(900, cpus(4), "old")
	d.guarantee("prod", cpus(3600))
	d.add(dayJob{role: "prod", size: cpus(1), count: 3600, rack: "old"})
	d.fill(100, cpus(4), "new", "batch")
	d.registerLast(100)
	for range 1000 {
		d.add(dayJob{role: "batch", at: later / 2, size: cpus(4)})
	}
	d.guarantee("web", cpus(400))
	for i := range 4 { // each search begins at another slave
		d.add(dayJob{role: "web", at: later + time.Duration(i)*time.Second, size: cpus(4)})
	}

	assert.Less(t, slices.Max(d.play(t).Waits), soon)
}

func TestBusyDay_GangFindsScatteredVictims(t *testing.T) {
	testenv.Integration(t)
	d := newDay()
	d.addSlaves(452, cpus(4), "old")
	d.guarantee("prod", cpus(3*452))
	d.add(dayJob{role: "prod", size: cpus(3), count: 452, rack: "old"})
	d.add(dayJob{role: "batch", at: later / 2, size: cpus(1), count: 452, rack: "old"}) // victims that are of no use
	d.fill(48, cpus(4), "new", "batch")
	d.guarantee("ml", cpus(4*48))
	gang := d.add(dayJob{role: "ml", at: later, size: cpus(4), count: 48, gang: true})

	assert.Less(t, d.play(t).waitOf(gang), soon)
}

func TestBusyDay_ManyWaitingRoles(t *testing.T) {
	testenv.Integration(t)
	for _, roles := range []int{480, 1100} {
		d := newDay()
		d.fill(20, cpus(4), "a", "batch")
		d.addSlaves(1, cpus(1), "idle")
		for i := range roles {
			d.add(dayJob{role: fmt.Sprint("r", i), at: later / 2, size: cpus(2 + i%2)})
		}
		job := d.add(dayJob{role: "batch", at: later, size: cpus(1)})

		assert.Less(t, d.play(t).waitOf(job), soon, "%d roles", roles)
	}
}

func TestBusyDay_GuaranteeBehindOthers(t *testing.T) {
	testenv.Integration(t)
	for _, tc := range []struct{ roles, own int }{{70, 0}, {20, 60}} {
		d := newDay()
		d.addSlaves(20, cpus(8), "a")
		d.guarantee("web", cpus(4))
		d.add(dayJob{role: "web", size: cpus(1)})
		d.add(dayJob{role: "batch", size: cpus(1), count: 159})
		for i := range tc.roles {
			role := fmt.Sprint("r", i)
			d.guarantee(role, cpus(1))
			for range 16 {
				d.add(dayJob{role: role, at: later / 2, size: cpus(8)})
			}
		}
		for range tc.own {
			d.add(dayJob{role: "web", at: later / 2, size: cpus(8)})
		}
		job := d.add(dayJob{role: "web", at: later, size: cpus(1)})

		assert.Less(t, d.play(t).waitOf(job), soon, "%+v", tc)
	}
}

// Many roles wait for a full rack, beside free slaves that do not suit them.
func TestBusyDay_BacklogsBesideFreeSlaves(t *testing.T) {
	testenv.Integration(t)
	d := newDay()
	d.addSlaves(1800, cpus(4), "free")
	full := d.fill(200, cpus(4), "new", "batch")
	d.jobs[full].runs = time.Hour
	d.jobs[full].limited = true
	for i := range 300 {
		d.add(dayJob{role: fmt.Sprint("r", i), at: later / 2, size: cpus(1 + i%4), rack: "new", runs: time.Hour, limited: true})
	}
	d.guarantee("web", cpus(4))
	owed := d.add(dayJob{role: "web", at: later, size: cpus(4), rack: "new"})
	fitting := d.add(dayJob{role: "batch", at: later, size: cpus(4)})
	d.length = later + lookEvery

	r := d.play(t)
	assert.Less(t, r.longestPass, 10, "ticks")
	assert.Less(t, r.waitOf(owed), soon)
	assert.Less(t, r.waitOf(fitting), soon)
}

func TestBusyDay_LargeArrayReclaims(t *testing.T) {
	testenv.Integration(t)
	d := newDay()
	d.addSlaves(200, cpus(16), "a")
	d.add(dayJob{role: "batch", size: cpus(1), count: 3200, grace: promptGrace})
	d.guarantee("web", cpus(2000))
	array := d.add(dayJob{role: "web", at: later, size: cpus(1), count: 2000})

	r := d.play(t)
	assert.Less(t, r.waitOf(array), 2*promptGrace+soon)
	assert.Equal(t, 2000, r.Kills)
}
