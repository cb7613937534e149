package controller

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
	"github.com/meros-project/meros/offer/resource"
)

var fleetSlaves = flag.Int("fleet.slaves", 20, "slaves of TestFleet_Simulated")

const day = 24 * time.Hour

// onEverySlave is the README's pass.
func onEverySlave(o *scripted, p *Pass) error {
	revision := Revision(o.Spec)
	o.Status.Finished = 0
	for _, slave := range p.Slaves() {
		switch t, exists := p.Task(string(slave.ID)); {
		case !exists:
			task := o.Spec.task()
			task.Slave = slave.ID
			p.Start(string(slave.ID), revision, task)
		case t.Revision != revision:
			p.Stop(t.Key)
		case t.Ended && t.Result().Err() == nil:
			o.Status.Finished++
		}
	}
	return nil
}

// A fleet is a core with one object, whose tasks succeed at once on the slaves that are connected.
type fleet struct {
	*controllercore.Core
	t        *testing.T
	cfg      controllercore.Config
	now      time.Time
	stored   map[string][]byte
	slaves   []Slave
	away     map[offer.SlaveID]bool
	gone     []offer.SlaveID
	launches int
}

func newFleet(t *testing.T, slaves, maxTasks int, reconcile func(*scripted, *Pass) error) *fleet {
	c, err := New(Kind[script, tally]{Name: "script", Reconcile: reconcile, SplitPasses: true}, Config{MaxTasks: maxTasks})
	require.NoError(t, err)
	f := &fleet{t: t, cfg: c.server.(*server).core, now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC),
		stored: map[string][]byte{}, away: map[offer.SlaveID]bool{}}
	f.cfg.Role = "*"
	for i := range slaves {
		f.slaves = append(f.slaves, Slave{ID: offer.SlaveID(fmt.Sprint("s-", i+1))})
	}
	f.takeOver()
	return f
}

func (f *fleet) takeOver() {
	loaded := controllercore.Loaded{Epoch: 1}
	for _, key := range slices.Sorted(maps.Keys(f.stored)) {
		loaded.Entries = append(loaded.Entries, keyvalue.Entry{Key: key, Value: f.stored[key]})
	}
	f.Core = controllercore.New(f.cfg)
	f.step(loaded)
}

func (f *fleet) step(first controllercore.Event) {
	var ends []core.Outcome
	for events := []controllercore.Event{first}; len(events) > 0; events = events[1:] {
		end := func(task offer.TaskID, slave offer.SlaveID, state offer.State) {
			ends = append(ends, core.Outcome{Kind: core.Ended, Task: task, Progress: &core.Progress{},
				Status: offer.Status{State: state, SlaveID: slave}})
		}
		for _, e := range f.Step(f.now, events[0], nil) {
			switch e := e.(type) {
			case controllercore.Commit:
				f.commit(e.Changes)
				events = append(events, controllercore.Committed{Token: e.Token})
			case controllercore.Launch:
				if slave := e.Saved.Task.Slave; !f.away[slave] {
					f.launches++
					end(e.Task, slave, offer.Finished)
				}
			case controllercore.Kill:
				end(e.Task, "", offer.Killed)
			case controllercore.WatchSlaves:
				events = append(events, controllercore.SlavesListed{Slaves: f.slaves})
			case controllercore.CheckSlaves:
				accounted := slices.DeleteFunc(slices.Clone(e), func(id offer.SlaveID) bool { return f.away[id] })
				events = append(events, controllercore.SlavesChecked{Asked: e, Accounted: accounted, Gone: f.gone})
			}
		}
		if len(ends) > 0 && len(events) == 1 { // the last batch is stored by now
			events = append(events, controllercore.Reported{Token: 1, Outcomes: ends})
			ends = nil
		}
	}
}

func (f *fleet) commit(changes []keyvalue.Change) {
	size := 0
	for _, change := range changes {
		size += len(change.Key) + len(change.Value)
		f.stored[change.Key] = change.Value
		if change.Delete {
			delete(f.stored, change.Key)
		}
	}
	require.LessOrEqual(f.t, len(changes), kvtable.MaxChanges)
	require.LessOrEqual(f.t, size, kvtable.MaxCommit)
}

func (f *fleet) run(d time.Duration) {
	end := f.now.Add(d)
	for at := f.Deadline(); !at.IsZero() && !at.After(end); at = f.Deadline() {
		f.now = at
		f.step(controllercore.Tick{})
	}
	f.now = end
}

func (f *fleet) apply(command string) {
	f.step(controllercore.Asked{Request: controllercore.Request{Verb: controllercore.Apply, Name: "all", Spec: fmt.Appendf(nil, `{"command":%q}`, command)}})
	f.run(10 * time.Second)
}

func (f *fleet) list(slaves ...Slave) {
	f.slaves = slaves
	f.step(controllercore.SlavesListed{Slaves: slaves})
}

// expect checks the object's status, and how many records it has.
func (f *fleet) expect(finished, records int) {
	f.t.Helper()
	in, _ := f.Input("all")
	require.Empty(f.t, in.Error)
	require.Equal(f.t, in.Generation, in.Observed)
	require.JSONEq(f.t, fmt.Sprintf(`{"Ready":0,"Finished":%d}`, finished), string(in.Status))
	require.Equal(f.t, records, len(in.Tasks))
}

func TestFleet_TenThousandSlaves(t *testing.T) {
	testenv.Integration(t) // slow
	f := newFleet(t, 10_000, 0, onEverySlave)
	f.apply("first")
	f.expect(10_000, 10_000)
	f.apply("second")
	f.expect(10_000, 10_000)
	require.Equal(t, 20_000, f.launches)

	f.list(append(f.slaves[1:], Slave{ID: "s-10001"})...)
	f.run(time.Second)
	f.expect(10_000, 10_001)
}

func TestFleet_SplitsByBytes(t *testing.T) {
	f := newFleet(t, 100, 0, onEverySlave)
	f.apply(strings.Repeat("x", 50_000))
	f.expect(100, 100)
}

func TestFleet_Simulated(t *testing.T) {
	s := simulate(t, 1, Kind[script, tally]{Name: "script", Reconcile: onEverySlave, SplitPasses: true})
	s.AddSlaves(frameworktest.SlaveGroup{Count: *fleetSlaves - s.Slaves(), Resources: resource.Must("cpus:1;mem:1024")})
	s.Run(10 * time.Second)
	s.apply("all", script{Command: "true"})
	done := fmt.Sprintf(`{"Ready":0,"Finished":%d}`, *fleetSlaves)
	for began := s.Now(); string(s.get("all").Status) != done; s.Run(5 * time.Second) {
		require.Less(t, s.Now().Sub(began), 5*time.Minute, "%s %s", s.get("all").Status, s.get("all").Error)
	}
}

// A kind that starts its tasks once, and notes that in its status, must still get all of them.
func TestFleet_StatusWaitsForTheLastPart(t *testing.T) {
	f := newFleet(t, 0, 0, func(o *scripted, p *Pass) error {
		if o.Status.Finished == 0 {
			for _, key := range keys(controllercore.MaxEdits + 1) {
				p.Start(key, "", o.Spec.task())
			}
			o.Status.Finished++
		}
		return nil
	})
	f.apply("true")
	f.expect(1, controllercore.MaxEdits+1)
}

func TestFleet_PartKeepsAWipeWithItsStop(t *testing.T) {
	whole := controllercore.Result{Stops: []string{"a", "b"}, Wipes: []string{"b", "a"}, Taken: []int{0}, Finalized: true}
	require.Equal(t, controllercore.Result{Partial: true, Stops: []string{"a"}, Wipes: []string{"a"}}, whole.Part(1))
}

func TestFleet_ForgettingMakesRoom(t *testing.T) {
	f := newFleet(t, 2, 2, onEverySlave)
	f.apply("true")
	f.gone = []offer.SlaveID{"s-1"}
	f.list(Slave{ID: "s-2"}, Slave{ID: "s-3"})
	f.run(3 * time.Minute)
	f.expect(2, 2)
	require.NotContains(t, f.stored, "task/all/s-1")
	require.NotContains(t, f.stored, "template/all/s-1")
}

func TestFleet_KeepsWhatAPassAsksFor(t *testing.T) {
	for name, ask := range map[string]func(*scripted, *Pass){
		"Tasks": func(_ *scripted, p *Pass) { p.Tasks() },
		"Task":  func(_ *scripted, p *Pass) { p.Task("s-1") },
		"Start": func(o *scripted, p *Pass) { p.Start("s-1", "", o.Spec.task()) },
		"fails": func(_ *scripted, p *Pass) { p.Protect(-1) },
	} {
		f := newFleet(t, 1, 0, func(o *scripted, p *Pass) error {
			if len(p.Slaves()) == 0 {
				ask(o, p)
			}
			return onEverySlave(o, p)
		})
		f.apply("true")
		f.gone = []offer.SlaveID{"s-1"}
		f.list()
		f.run(time.Hour)
		require.Contains(t, f.stored, "task/all/s-1", name)
		require.Equal(t, 1, f.launches, name)
	}
}

// pruned returns a fleet whose two slaves are no longer listed. The task of the second still waits.
func pruned(t *testing.T) *fleet {
	f := newFleet(t, 2, 0, onEverySlave)
	f.away["s-2"] = true
	f.apply("true")
	f.away["s-1"] = true
	f.list()
	return f
}

func TestFleet_AbsenceCountsRunningTime(t *testing.T) {
	f := pruned(t)
	for range 13 {
		f.run(day)
		f.now = f.now.Add(30 * day) // no instance runs
		f.takeOver()
	}
	f.expect(0, 2)
	f.run(2 * day)
	f.expect(0, 0)
	require.NotContains(t, f.stored, "absences")
}

func TestFleet_AbsenceBeginsBeforeThePruning(t *testing.T) {
	f := pruned(t)
	f.list(Slave{ID: "s-1", Unreachable: true})
	f.run(15 * day)
	f.expect(1, 1)
	f.list()
	f.expect(0, 0)
}

func TestFleet_ReturnEndsAnAbsence(t *testing.T) {
	f := pruned(t)
	f.run(13 * day)
	f.list(Slave{ID: "s-1"})
	f.run(2 * time.Minute)
	f.list()
	f.takeOver()
	f.run(2 * day)
	f.expect(0, 1)
	require.Equal(t, 1, f.launches)
}

// The fixture was stored after 13 days of pruned, and must never change.
func TestFleet_OpensAbsenceFixture(t *testing.T) {
	stored, err := os.ReadFile("internal/controllercore/testdata/absences.json")
	require.NoError(t, err)
	f := pruned(t)
	f.stored["absences"] = stored
	f.now = f.now.Add(13 * day)
	f.takeOver()
	f.run(day / 2)
	f.expect(0, 2)
	f.run(day)
	f.expect(0, 0)
}
