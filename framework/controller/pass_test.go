package controller

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/offer"
)

func TestPass_InvalidEdits(t *testing.T) {
	start := func(change func(*launcher.Task)) func(*Pass) {
		task := script{}.task()
		change(&task)
		return func(p *Pass) { p.Start("k", "", task) }
	}
	for want, edit := range map[string]func(*Pass){
		`Start "a/b": the key`:  func(p *Pass) { p.Start("a/b", "", script{}.task()) },
		"up to 128 bytes":       func(p *Pass) { p.Start("k", strings.Repeat("r", 129), script{}.task()) },
		"Task.Resources":        start(func(t *launcher.Task) { t.Task.Resources = nil }),
		"After is set":          start(func(t *launcher.Task) { t.After = []string{"x"} }),
		"Limit is set":          start(func(t *launcher.Task) { t.Limit = &launcher.Limit{} }),
		"Array is set":          start(func(t *launcher.Task) { t.Array = &launcher.Array{} }),
		"must be valid UTF-8":   start(func(t *launcher.Task) { t.Task.Name = "\xff" }),
		"at most 1048576":       start(func(t *launcher.Task) { t.Task.Data = make([]byte, 1<<20) }),
		"Task.Task.Command":     func(p *Pass) { p.Start("k", "", launcher.Task{}) },
		"1 to 256 members":      func(p *Pass) { p.StartGroup("k", "", launcher.Group{}) },
		"(allowed: after Stop)": func(p *Pass) { p.Wipe("runs") },
		"Protect -1":            func(p *Pass) { p.Protect(-1) },
		"too many edits":        func(p *Pass) { _ = follow(&scripted{Spec: script{Keys: keys(controllercore.MaxEdits)}}, p) },
	} {
		kind := Kind[script, tally]{Reconcile: func(_ *scripted, p *Pass) error {
			edit(p)
			p.Stop("runs")
			return nil
		}}
		r := kind.pass(controllercore.Input{Record: controllercore.Record{Spec: []byte("{}"), Status: []byte("{}")}, Tasks: []controllercore.Task{{Key: "runs"}}})
		require.Contains(t, r.Err, want)
		require.Empty(t, r.Stops, want)
	}
}

// A pass that fails is discarded and repeated with backoff. Its tasks and other objects go on.
func TestPass_FailureChangesNothing(t *testing.T) {
	for want, fail := range map[string]func() error{"broken": func() error { return errors.New("broken") }, "pass_test.go:": func() error { panic("no") }} {
		kind, broken := scriptKind(), false
		kind.Reconcile = func(o *scripted, p *Pass) error {
			if _ = follow(o, p); broken && o.Name == "a" {
				return fail()
			}
			return nil
		}
		s := simulate(t, 1, kind)
		s.apply("a", script{Keys: keys(2)})
		s.await("a", tally{Ready: 2})
		broken = true
		s.apply("a", script{})
		s.apply("b", script{Keys: keys(1)})
		s.Run(time.Minute)
		require.Equal(t, 3, s.Running())
		require.Contains(t, s.get("a").Error, want)
		require.JSONEq(t, `{"Ready": 2, "Finished": 0}`, string(s.get("a").Status))
		require.EqualValues(t, 1, s.get("a").Observed)
		require.EqualValues(t, 6, s.stats().FailedPasses)
		broken = false
		s.await("a", tally{})
		require.Empty(t, s.get("a").Error)
	}
}

func TestPass_RefusedCommitLaunchesNothing(t *testing.T) {
	for _, refused := range []string{"template/", `"Live"`} {
		s := simulate(t, 1, scriptKind())
		s.store.refuse = writes(refused)
		s.apply("a", script{Keys: keys(3), Command: "true"})
		s.Run(20 * time.Second)
		require.Empty(t, s.f.Processes())
		require.Contains(t, s.get("a").Error, "too many commits")
		s.store.refuse = nil
		s.await("a", tally{Finished: 3})
		require.Len(t, s.f.Processes(), 3)
	}
}

func TestPass_WakeAndRate(t *testing.T) {
	for after, want := range map[time.Duration]int{3 * time.Second: 4, -time.Hour: 120, time.Hour: 1} {
		s := simulate(t, 1, Kind[script, tally]{Name: "clock", Reconcile: func(o *scripted, p *Pass) error {
			o.Status.Ready++ // which causes no pass
			p.Wake(p.Now().Add(after))
			p.Wake(p.Now().Add(time.Minute))
			return nil
		}})
		s.apply("a", script{})
		s.Run(10 * time.Second)
		require.InEpsilon(t, want, s.stats().Passes, 0.05)
	}
}

// No pass acts on a list of slaves that is not complete, also after failovers.
func TestPass_Slaves(t *testing.T) {
	s := simulate(t, 1, Kind[script, tally]{Name: "everywhere", Reconcile: func(o *scripted, p *Pass) error {
		for _, slave := range p.Slaves() {
			if task := o.Spec.task(); !slave.Draining {
				task.Slave = slave.ID
				p.Start(string(slave.ID), "", task)
				o.Spec.Keys = append(o.Spec.Keys, string(slave.ID))
			}
		}
		return follow(o, p)
	}})
	s.Run(10 * time.Second)
	s.apply("a", script{})
	s.await("a", tally{Ready: 4})
	s.KillLeader(time.Second)
	s.restart()
	s.Run(time.Minute)
	require.Len(t, s.f.Processes(), 4)
	require.Zero(t, s.stats().Commits)
	s.DrainSlave(2, time.Minute)
	s.await("a", tally{Ready: 3})
	for _, task := range s.await("a", tally{Ready: 4}) {
		require.EqualValues(t, task.Key, task.At.Slave)
	}
}

func TestPass_ProtectHoldsADrain(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: []string{"old"}, Protect: 1})
	s.await("a", tally{Ready: 1})
	s.DrainSlave(s.f.Processes()[0].Slave, time.Hour)
	s.Run(10 * time.Second)
	s.restart()
	s.Run(10 * time.Second)
	old := s.get("a").Tasks[0]
	require.True(t, old.Draining && old.Ready)
	s.apply("a", script{Keys: []string{"old", "new"}, Protect: 1})
	s.Until(time.Minute, func() bool { return !s.f.Processes()[0].Ended.IsZero() })
	require.Equal(t, offer.Running, s.get("a").Tasks[1].Status.State)
	began := s.Now()
	s.remove("a", DeleteOptions{})
	require.Less(t, s.Now().Sub(began), 10*time.Second, "the budget holds no kill of a deletion")
}

func TestHelpers(t *testing.T) {
	require.Equal(t, "135f17a475", Revision("a", 1), "a change would restart users' tasks")
	c, err := ParseCrontab("30 2 * * *", "Europe/Berlin")
	require.NoError(t, err)
	require.Equal(t, time.Date(2026, 1, 1, 1, 30, 0, 0, time.UTC), c.Next(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)))
	c, err = ParseCrontab("61 * * * *", "")
	require.ErrorContains(t, err, "five fields")
	require.Zero(t, c.Next(time.Unix(1, 0)))
}
