package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/message"
	"github.com/meros-project/meros/offer"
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

func TestD2_PlanOfAnAbsentFrameworkExpires(t *testing.T) {
	for name, absent := range map[string]bool{"under a new leader": false, "after the framework has left": true} {
		t.Run(name, func(t *testing.T) {
			w := New(Config{Seed: 5, Slaves: 3, Frameworks: 1, Demanders: 2, Faults: NoFaults})
			w.until(epoch.Add(30 * time.Second))
			r, leaver, waiter := w.log.leader, w.frameworks[1], w.frameworks[2]
			declare := func(f *framework) *link {
				l := r.office.streams[f.fid]
				r.demands.asked(l, &message.Demands{Declare: []offer.Demand{{ID: "d", Units: []offer.Unit{{Resources: need, Count: 1}}}}})
				return l
			}
			since := epoch
			if absent {
				w.until(w.now.Add(planLasts))
				plan := offer.DemandStatus{ID: "d", State: offer.DemandPlanned}
				for _, s := range w.slaves {
					plan.Slaves = append(plan.Slaves, s.sid)
				}
				r.demands.explained(declare(leaver), &plan)
				leaver.crash()
				since = w.now
			}
			declare(waiter)

			w.until(since.Add(3 * time.Minute))
			require.Nil(t, w.failed)
			w.until(since.Add(4 * time.Minute))
			require.NotNil(t, w.failed)
			require.Equal(t, "D2", w.failed.Rule, "%v", w.failed)
		})
	}
}
