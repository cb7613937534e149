package owed

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim"
	"github.com/meros-project/meros/offer"
)

func (r *run) isPatientPlan(q *mastercore.QueuedDemand) bool {
	return r.w.work[workOf(string(q.ID))].patient && len(q.Slaves) > 0
}

// mayBorrowLentRoom is true for services and patient work, unless they have a time limit.
func (k *work) mayBorrowLentRoom() bool { return !k.limited && (k.service || k.patient) }

// isNewOrDue reports whether a patient demand is in its first minute, or a time limit on its slaves
// ends so soon that its plan may be about to start.
func (r *run) isNewOrDue(q *mastercore.QueuedDemand) bool {
	if r.cluster.Now().Sub(q.Since) <= minHold {
		return true
	}
	holdLimit := max(minHold, r.now/16)
	return slices.ContainsFunc(r.tasks, func(t task) bool {
		k := &r.w.work[t.work]
		onItsSlave := slices.ContainsFunc(q.Slaves, func(id offer.SlaveID) bool { return r.slaveNumbers[id] == t.slave })
		return onItsSlave && k.limited && t.launched+k.timeLimit() <= r.now+holdLimit
	})
}

// generatePatient adds to the world of a seed what makes a patient demand wait beside idle room: jobs
// with a time limit on every slave, a patient task that needs more than they leave, and small jobs that
// want the rest, and may borrow it if they are patient too. Half of the worlds limit their role. Some of
// the other work is patient as well.
func generatePatient(seed uint64) *world {
	w := generate(seed)
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0x70617469)), w: w}
	for i := range w.work {
		k := &w.work[i]
		k.at += 20 * time.Second
		k.patient = !k.gang && !k.service && g.percent(25)
	}

	name := oneOf(g, w.work...).role
	largest := slices.MaxFunc(w.slaves, func(a, b slave) int { return a.size[cpus] - b.size[cpus] }).size[cpus]
	blockers := work{role: name, count: len(w.slaves), size: vec{oneOf(g, 1, 2), 1}, unique: true, limited: true,
		runs: oneOf(g, 0, 0, 4*time.Minute, 8*time.Minute)}
	late := work{role: name, at: 10 * time.Second, count: 1, size: vec{largest, 1}, patient: true, limited: g.percent(50), runs: time.Minute}
	small := work{role: name, at: 15 * time.Second, count: len(w.slaves) * largest, size: vec{1, 1}, limited: g.percent(50),
		runs: oneOf(g, 0, 0, 5*time.Minute)}
	small.patient = g.percent(50)
	w.work = append([]work{blockers, late, small}, w.work...)
	if w.window > 0 {
		w.window += 3
	}

	if g.percent(50) {
		i := slices.IndexFunc(w.roles, func(r role) bool { return r.name == name })
		if i < 0 {
			i = len(w.roles)
			w.roles = append(w.roles, role{name: name})
		}
		both := blockers.count*blockers.size[cpus] + largest
		w.roles[i].limit[cpus] = max(both, w.roles[i].guarantee[cpus])
	}
	return w
}

func TestWorlds_Patient(t *testing.T) {
	sum := playCampaign(t, generatePatient)
	if *seeds >= sample {
		assert.NotZero(t, sum[excusePatientYields], "no job has waited for a patient plan")
		assert.NotZero(t, sum[excusePatientClosed], "no patient plan has kept its room")
	}
}

// The oracle notices a master that keeps a patient demand's room, on the slave or under the role's limit.
func TestPlantedBugs_PatienceIgnored(t *testing.T) {
	for _, file := range []string{"testdata/patient-plan-lends-its-room.world", "testdata/patient-plan-lends-its-limit.world"} {
		r := play(readWorld(t, file), ignoresPatience())
		require.NotNil(t, r.failed, file)
		assert.Equal(t, "owed", r.failed.rule, file)
	}
}

func ignoresPatience() *sim.Plant {
	return &sim.Plant{Name: "patience-ignored", MasterEvent: func(_ string, ev mastercore.Event) (mastercore.Event, bool) {
		received, _ := ev.(mastercore.Received)
		demands, ok := received.Message.(*message.Demands)
		if !ok {
			return ev, true
		}

		changed := *demands
		changed.Declare = slices.Clone(demands.Declare)
		for i := range changed.Declare {
			changed.Declare[i].Patient = false
		}
		received.Message = &changed
		return received, true
	}}
}
