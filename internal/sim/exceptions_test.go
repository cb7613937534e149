package sim

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// In these tests only the checker sees a request, as if the leader had lost it. Each shows where an
// exception to a rule ends.

func TestT8_ReadmissionExcusesOnlyItsOwnSlave(t *testing.T) {
	l := newLab(t)
	l.o.crash()
	l.wait(time.Minute)
	l.r.settles = l.now.Add(time.Hour) // the log stalls
	l.o.restart()
	l.wait(10 * time.Second)

	ask := func(id offer.TaskID, s *slave) {
		l.h.tasks[string(l.f.fid)+"/"+string(id)] = &record{framework: l.f.fid, slave: s}
		l.h.asked(l.r, l.stream(), &message.Reconcile{Tasks: []message.TaskRef{{Task: id, Slave: s.sid}}})
		l.wait(3 * time.Second)
	}
	ask("on-the-returning-slave", l.o)
	require.Nil(t, l.failed)

	ask("on-another-slave", l.s)
	require.NotNil(t, l.failed)
	require.Equal(t, "T8", l.failed.Rule, "%v", l.failed)
}

func TestT8_ALostConnectionExcusesOnlyEndedTasks(t *testing.T) {
	for _, tc := range []struct{ ended, crashes, excused bool }{{true, true, true}, {true, false, false}, {false, true, false}} {
		l := newLab(t)
		l.h.tasks[string(l.f.fid)+"/unknown"] = &record{framework: l.f.fid, slave: l.o, terminal: tc.ended}
		l.h.asked(l.r, l.stream(), &message.Reconcile{Tasks: []message.TaskRef{{Task: "unknown", Slave: l.o.sid}}})
		if tc.crashes {
			l.o.crash()
		}
		l.wait(3 * time.Second)
		require.Equal(t, tc.excused, l.failed == nil, "%+v: %v", tc, l.failed)
	}
}

// A demandLab is a calm world with one program that takes plain offers and two that declare demands.
type demandLab struct {
	*World
	x                     *demandWatch
	plain, leaver, waiter *framework
}

func newDemandLab(t *testing.T, slaves int) *demandLab {
	w := New(Config{Seed: 5, Slaves: slaves, Frameworks: 1, Demanders: 2, Runs: long, Faults: NoFaults})
	w.until(epoch.Add(30 * time.Second))
	require.Nil(t, w.failed)
	return &demandLab{w, w.log.leader.demands, w.frameworks[0], w.frameworks[1], w.frameworks[2]}
}

func (l *demandLab) wait(d time.Duration) { l.until(l.now.Add(d)) }

func (l *demandLab) stream(f *framework) *link { return l.x.r.office.streams[f.fid] }

// declare shows the checker a demand for one unit.
func (l *demandLab) declare(f *framework, id offer.DemandID, cpus int64) *knownDemand {
	unit := offer.Unit{Resources: resource.Resources{resource.NewScalar(resource.CPUs, resource.Units(cpus))}, Count: 1}
	l.x.asked(l.stream(f), &message.Demands{Declare: []offer.Demand{{ID: id, Units: []offer.Unit{unit}}}})
	return l.x.find(l.stream(f), id)
}

// launch has the plain program run so many more tasks of one cpu.
func (l *demandLab) launch(n int) {
	p := l.plain.user.(*program)
	p.goal += n
	p.wake(l.plain)
	l.wait(10 * time.Second)
}

// requireBroken requires a violation of a rule, or none if that is empty.
func (l *demandLab) requireBroken(t *testing.T, rule string) {
	t.Helper()
	if rule == "" {
		require.Nil(t, l.failed)
		return
	}
	require.NotNil(t, l.failed)
	require.Equal(t, rule, l.failed.Rule, "%v", l.failed)
}

func TestD2_PlanOfAnAbsentFrameworkExpires(t *testing.T) {
	l := newDemandLab(t, 1)
	l.declare(l.leaver, "d", 1)
	l.x.explained(l.stream(l.leaver), &offer.DemandStatus{ID: "d", State: offer.DemandPlanned, Slaves: []offer.SlaveID{l.slaves[0].sid}})
	l.leaver.crash()
	l.declare(l.waiter, "d", 1)
	l.wait(3 * time.Minute)
	l.requireBroken(t, "")
	l.wait(time.Minute)
	l.requireBroken(t, "D2")
}

func TestD2_ALimitExcusesOnlyWhatExceedsIt(t *testing.T) {
	for limit, rule := range map[int64]string{1: "", 2: "D2", 1000: "D2"} {
		l := newDemandLab(t, 1)
		d := l.declare(l.waiter, "d", 2)
		quota := resource.Quantities{{Name: resource.CPUs, Amount: resource.Units(limit)}}
		require.NoError(t, l.Operate(message.Operate{Verb: message.VerbSetQuota, Role: d.Role, Limit: quota}))
		l.wait(2 * time.Minute)
		l.requireBroken(t, rule)
	}
}

// The leader never grants the demand, as if it kept the room for good.
func TestD2_KeptRoomExcusesOneMinute(t *testing.T) {
	for name, tc := range map[string]struct {
		job, killed, successor, taken bool
		limit, excused                time.Duration
	}{
		"Crashed":      {excused: 65 * time.Second},
		"NoService":    {job: true},
		"TimeLimit":    {limit: time.Hour},
		"Killed":       {killed: true},
		"ItsSuccessor": {successor: true},
		"Taken":        {taken: true},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDemandLab(t, 1)
			task := offer.Task{ID: "web", Resources: resource.Must("cpus:1000"), Endless: !tc.job, MaxCompletion: tc.limit}
			key := taskKey{l.waiter.fid, task.ID}
			l.history.placements[key] = &placement{service: serviceCPUs(&task)}
			l.x.killed[key] = tc.killed
			l.x.taskEnded(&link{client: l.slaves[0]}, &message.StatusUpdate{Framework: l.waiter.fid, Status: &offer.Status{TaskID: task.ID}})
			if tc.taken {
				successor := l.declare(l.waiter, "web", 1)
				successor.Endless = true
				l.x.offered(l.stream(l.waiter), []offer.Offer{{ID: "o", SlaveID: l.slaves[0].sid, Resources: task.Resources, Demand: "web", Units: []int{1}}})
				l.x.accepted(l.stream(l.waiter), &message.Accept{Offers: []offer.OfferID{"o"}})
			}
			l.declare(l.waiter, "d", 1).Endless = tc.successor
			l.wait(tc.excused + 85*time.Second)
			l.requireBroken(t, "")
			l.wait(20 * time.Second)
			l.requireBroken(t, "D2")
		})
	}
}

func TestD2_NewLeaderKeepsOnlyTheSlavesOfReplicatedPlans(t *testing.T) {
	for name, tc := range map[string]struct {
		plans   string
		excused time.Duration
	}{
		"NoPlan":    {"[]", 0},
		"OneSlave":  {`[{"slots": [{"slaves": [1]}]}]`, 0},
		"AllSlaves": {`[{"slots": [{"slaves": [1]}]}, {"slots": [{"slaves": [2]}]}]`, 2 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDemandLab(t, 2)
			l.x.keepPlans([]byte(tc.plans))
			l.declare(l.waiter, "d", 1)
			l.wait(tc.excused + 85*time.Second)
			l.requireBroken(t, "")
			l.wait(25 * time.Second)
			l.requireBroken(t, "D2")
		})
	}
}

// A demand for two units has reserved the only slave, and is granted one of them.
func TestD2_ReservationOutlastsOnlyAGrantThatItsStatusCounts(t *testing.T) {
	for waiting, rule := range map[int]string{1: "", 2: "D2"} {
		l := newDemandLab(t, 1)
		l.launch(1)
		s, stream := l.slaves[0].sid, l.stream(l.leaver)
		l.declare(l.leaver, "two", 1).unit.Count = 2
		l.x.explained(stream, &offer.DemandStatus{ID: "two", State: offer.DemandPlanned, Waiting: waiting, Slaves: []offer.SlaveID{s}})
		l.x.offered(stream, []offer.Offer{{ID: "grant", SlaveID: s, Demand: "two", Units: []int{1}, Resources: resource.Must("cpus:1")}})
		l.declare(l.waiter, "d", 1)
		l.wait(110 * time.Second)
		l.requireBroken(t, rule)
	}
}

// A demand is promised the only slave. One of its framework's grants is rescinded, and long tasks
// take the slave.
func TestD3_RescindEndsAPromiseOnlyAfterItsPatience(t *testing.T) {
	for name, tc := range map[string]struct {
		grant       offer.DemandID
		stood, held time.Duration
		lost        bool
		rule        string
	}{
		"EarlyForASettledPromise": {"promised", 6 * time.Second, 26 * time.Second, false, "D3"},
		"LateForASettledPromise":  {"promised", 6 * time.Second, 30 * time.Second, false, ""},
		"EarlyForANewPromise":     {"promised", time.Second, time.Second, false, "D3"},
		"LateForANewPromise":      {"promised", time.Second, 2 * time.Second, false, ""},
		"OfAnotherDemand":         {"other", 6 * time.Second, 30 * time.Second, false, "D3"},
		"OfALostSlave":            {"promised", 6 * time.Second, 0, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDemandLab(t, 1)
			l.cfg.Seed = 0 // no role may preempt
			s, stream := l.slaves[0].sid, l.stream(l.waiter)
			l.declare(l.waiter, "promised", 4)
			l.declare(l.waiter, "other", 4)
			start := l.x.r.m.time().Add(time.Minute)
			l.x.explained(stream, &offer.DemandStatus{ID: "promised", State: offer.DemandPlanned, Start: start, Slaves: []offer.SlaveID{s}})
			l.wait(tc.stood)
			grant := offer.Offer{ID: "grant", SlaveID: s, Demand: tc.grant, Units: []int{1}, Resources: resource.Must("cpus:4")}
			l.x.told(stream, &message.Offers{Offers: []offer.Offer{grant}})
			l.wait(tc.held)
			if tc.lost {
				l.missPing(pingPatience)
			}
			l.x.told(stream, &message.Rescind{Offers: []offer.OfferID{grant.ID}})
			l.x.asked(l.slaves[0].conn, &message.Pong{})
			l.launch(1)
			l.wait(80 * time.Second)
			l.requireBroken(t, tc.rule)
		})
	}
}

// A demand is promised the only slave. Another one of its role is granted that slave, and is gone at once.
func TestD3_GrantEndsOnlyThePromiseOfALowerPriority(t *testing.T) {
	for priority, rule := range map[int]string{0: "D3", 1: ""} {
		l := newDemandLab(t, 1)
		l.cfg.Seed = 0 // no role may preempt
		s, stream := l.slaves[0].sid, l.stream(l.waiter)
		l.declare(l.waiter, "promised", 4)
		l.declare(l.waiter, "other", 1).Priority = priority
		start := l.x.r.m.time().Add(time.Minute)
		l.x.explained(stream, &offer.DemandStatus{ID: "promised", State: offer.DemandPlanned, Start: start, Slaves: []offer.SlaveID{s}})
		l.x.offered(stream, []offer.Offer{{ID: "grant", SlaveID: s, Demand: "other", Units: []int{1}, Resources: resource.Must("cpus:1")}})
		l.x.accepted(stream, &message.Accept{Offers: []offer.OfferID{"grant"}})
		l.launch(1)
		l.wait(80 * time.Second)
		l.requireBroken(t, rule)
	}
}

// missPing shows the checker a ping to the first slave, some time after one that had no reply.
func (l *demandLab) missPing(after time.Duration) {
	l.x.contact.waiting[l.slaves[0].conn] = l.ns - int64(after)
	l.x.told(l.slaves[0].conn, &message.Ping{Connected: true})
}

func TestD3_MissedPingEndsOnlyANewPromise(t *testing.T) {
	for name, tc := range map[string]struct {
		stood, silent time.Duration
		rule          string
	}{
		"NewPromise":      {4 * time.Second, pingPatience, ""},
		"SettledPromise":  {6 * time.Second, pingPatience, "D3"},
		"ImpatientLeader": {4 * time.Second, 2 * time.Second, "D3"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newDemandLab(t, 1)
			s, start := l.slaves[0].sid, l.x.r.m.time().Add(time.Minute)
			l.declare(l.waiter, "d", 4)
			l.x.explained(l.stream(l.waiter), &offer.DemandStatus{ID: "d", State: offer.DemandPlanned, Start: start, Slaves: []offer.SlaveID{s}})
			l.wait(tc.stood)
			l.missPing(tc.silent)
			l.x.asked(l.slaves[0].conn, &message.Pong{})
			l.launch(1)
			l.wait(80 * time.Second)
			l.requireBroken(t, tc.rule)
		})
	}
}

// Four tasks fill the only slave, and the first of them is preempted for a demand of two cpus.
func TestD4_WaitingForATimeLimitExcusesOnlyAShortWait(t *testing.T) {
	for _, tc := range []struct {
		ran, ends time.Duration
		rule      string
	}{
		{0, 14 * time.Second, ""},
		{0, 16 * time.Second, "D4"},
		{200 * time.Second, 24 * time.Second, ""}, // a fast clock has gained up to 10 s
		{200 * time.Second, 26 * time.Second, "D4"},
	} {
		l, v, tasks := newPreemptionLab(t)
		p := l.x.placement(&tasks[1])
		p.launched, p.deadline = l.ns-int64(tc.ran), l.ns+int64(tc.ends)
		l.x.checkPreemption(v, l.declare(l.waiter, "d", 2), tasks[:1])
		l.requireBroken(t, tc.rule)
	}
}

func TestD4_ALimitExcusesOnlyTheEvictionOfABorrower(t *testing.T) {
	for _, id := range []offer.TaskID{"", "unknown"} {
		l, _, tasks := newPreemptionLab(t)
		firm := &tasks[1]
		l.x.kills(l.slaves[0].conn, &message.Kill{Framework: firm.Framework, Task: cmp.Or(id, firm.ID),
			Reason: offer.ReasonContainerPreempted, Message: `role "` + firm.Role + `" has reached its limit`})
		l.requireBroken(t, "D4")
		require.ErrorContains(t, l.failed, "does not borrow")
	}
}

func TestD4_AGrantExcusesOnlyAKillByItsPriority(t *testing.T) {
	for name, tc := range map[string]struct {
		granted, preempts, outranks bool
		rule                        string
	}{
		"Justified":     {true, true, true, ""},
		"NotGranted":    {false, true, true, "D4"},
		"MayNotPreempt": {true, false, true, "D4"},
		"EqualPriority": {true, true, false, "D4"},
	} {
		t.Run(name, func(t *testing.T) {
			l, _, tasks := newPreemptionLab(t)
			killed := &tasks[0]
			delete(l.x.killed, taskKey{killed.Framework, killed.ID})
			d := l.declare(l.waiter, "d", 1)
			d.Role, d.Preempt, d.Priority = killed.Role, tc.preempts, l.x.placement(killed).priority
			if tc.outranks {
				d.Priority++
			}
			if tc.granted {
				l.x.justGranted = []*knownDemand{d}
			}

			l.x.kills(l.slaves[0].conn, &message.Kill{Framework: killed.Framework, Task: killed.ID,
				Reason: offer.ReasonContainerPreempted, Message: "preempted"})
			l.x.stepped()
			l.requireBroken(t, tc.rule)
		})
	}
}

func TestD4_BudgetGivesWayOnlyToAGuaranteeThatHasWaited(t *testing.T) {
	for name, tc := range map[string]struct {
		guarantee bool
		waited    time.Duration
		rule      string
	}{
		"LongForAGuarantee":  {true, 10 * time.Minute, ""},
		"ShortForAGuarantee": {true, 8 * time.Minute, "D4"},
		"LongForAShare":      {false, time.Hour, "D4"},
	} {
		t.Run(name, func(t *testing.T) {
			l, _, tasks := newPreemptionLab(t)
			if tc.guarantee {
				l.operator.ask(message.Operate{Verb: message.VerbSetQuota, Role: "b", Guarantee: resource.Must("cpus:1").Quantities()})
				l.wait(time.Second)
			}
			for i := range tasks {
				l.x.placement(&tasks[i]).budget = offer.Budget{Name: "all", MinRunning: len(tasks)}
			}
			d := l.declare(l.waiter, "d", 1)
			d.declared -= int64(tc.waited)
			l.x.checkPreemption(newFleet(l.x.r.core.Look()), d, tasks[:1])
			l.requireBroken(t, tc.rule)
		})
	}
}

// Of a gang, the first task is preempted. The second may be stopping, by a kill that the checker has not
// seen, as if an earlier leader had sent it.
func TestD4_AGangMayLeaveOnlyMembersThatAreStopping(t *testing.T) {
	for name, tc := range map[string]struct {
		members  int
		stopping bool
		left     int // the member that is reported, if any
	}{
		"Stopping":      {members: 2, stopping: true},
		"Running":       {members: 2, left: 1},
		"AnotherRunsOn": {members: 3, stopping: true, left: 2},
	} {
		t.Run(name, func(t *testing.T) {
			l, _, tasks := newPreemptionLab(t)
			for i := range tc.members {
				l.x.placement(&tasks[i]).gang = "gang"
			}
			if second := &tasks[1]; tc.stopping {
				for _, c := range l.slaves[0].runtime.all {
					c.stubborn = true
				}
				l.plain.call(&message.KillTask{Task: second.ID, Slave: second.Slave})
				l.wait(time.Second)
				delete(l.x.killed, taskKey{second.Framework, second.ID})
			}

			l.x.checkPreemption(newFleet(l.x.r.core.Look()), l.declare(l.waiter, "d", 1), tasks[:1])
			if tc.left == 0 {
				l.requireBroken(t, "")
				return
			}
			l.requireBroken(t, "D4")
			require.ErrorContains(t, l.failed, "leaves "+string(tasks[tc.left].ID)+" of its gang")
		})
	}
}

// newPreemptionLab fills one slave with tasks, of which the checker has seen the first one killed.
// The waiter's role may preempt.
func newPreemptionLab(t *testing.T) (*demandLab, *fleet, []mastercore.Task) {
	l := newDemandLab(t, 1)
	for l.preemptMode("b") == offer.PreemptNone {
		l.cfg.Seed++
	}
	l.launch(4)
	v := newFleet(l.x.r.core.Look())
	tasks := slices.Collect(v.Tasks())
	require.Len(t, tasks, 4)
	l.x.killed[taskKey{tasks[0].Framework, tasks[0].ID}] = true
	return l, v, tasks
}
