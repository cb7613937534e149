package controller

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/internal/api/kindapi"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer"
)

var faultSeeds = flag.Uint64("seeds", 0, "how many seeds TestFaults goes through; 0 for the tier's number")

func TestTakeover_ChangesNothing(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: keys(3), Protect: 2})
	s.apply("b", script{Keys: keys(1), Gang: 3})
	s.apply("c", script{Keys: keys(1), Command: "true"})
	s.await("c", tally{Finished: 1})
	s.await("b", tally{Ready: 1})
	s.await("a", tally{Ready: 3})
	s.restart()
	s.KillLeader(time.Second)
	s.Run(20 * time.Minute)
	require.Equal(t, controllercore.Counters{Passes: 3}, s.stats().Counters)
	require.Len(t, s.f.Processes(), 7)
}

// The leader dies after it has stored an attempt, and before it has launched it.
func TestTakeover_RepeatsALostLaunch(t *testing.T) {
	for _, volume := range []bool{false, true} {
		s := simulate(t, 1, scriptKind())
		s.store.mute = writes(`"Live"`)
		s.apply("a", script{Keys: keys(1), Command: "true", Volume: volume})
		s.Until(time.Minute, func() bool { return strings.Contains(string(s.entries()["task/a/0"]), "Live") })
		s.restart()
		require.Equal(t, 2, s.await("a", tally{Finished: 1})[0].At.Attempt)
		require.Len(t, s.f.Processes(), 1)
	}
}

func TestTakeover_WaitsForTheSlavesStatus(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: keys(1), Command: "true"})
	s.await("a", tally{Ready: 1})
	s.f.Kill()
	s.Run(5 * time.Minute)
	s.restart()
	require.NotEqual(t, offer.ReasonReconciliation, s.await("a", tally{Finished: 1})[0].Status.Reason)
}

func TestTakeover_KeepsFailuresAndBackoff(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: keys(1), Command: "crash"})
	s.Until(time.Hour, func() bool { tasks := s.get("a").Tasks; return len(tasks) == 1 && tasks[0].Failures == 6 })
	s.Run(time.Second)
	s.restart()
	s.Until(time.Hour, func() bool { return len(s.f.Processes()) == 8 })
	runs := s.f.Processes()
	require.InDelta(t, 32, runs[6].Began.Sub(runs[5].Ended).Seconds(), 3)
	require.InDelta(t, 64, runs[7].Began.Sub(runs[6].Ended).Seconds(), 3)
	require.Equal(t, 7, s.get("a").Tasks[0].Failures)
	require.Contains(t, s.get("a").Tasks[0].Why, "status 3")
}

func TestTakeover_KeepsAGangTogether(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: keys(1), Gang: 3})
	member := s.await("a", tally{Ready: 1})[0].Places[1]
	s.restart()
	require.NoError(t, s.f.Session().Kill(member.Task, member.Slave))
	s.Run(time.Minute)
	require.Len(t, s.f.Processes(), 6)
	require.Equal(t, 3, s.Running())
}

func TestStop_RecordIsAFence(t *testing.T) {
	for name, spec := range map[string]script{"Lease": {Lease: 3 * time.Minute}, "Volume": {Volume: true}, "Neither": {}} {
		s := simulate(t, 1, scriptKind())
		spec.Keys = keys(1)
		s.apply("a", spec)
		s.await("a", tally{Ready: 1})
		s.CutSlave(s.f.Processes()[0].Slave, 10*time.Minute)
		s.apply("a", script{})
		s.restart()
		s.await("a", tally{})
		require.Equal(t, name == "Neither", s.Running() == 1, name)
		s.restart()
		s.Until(11*time.Minute, func() bool { return s.Running() == 0 })
	}
}

func TestVolumes_StayUntilWiped(t *testing.T) {
	s, run := simulate(t, 1, scriptKind()), script{Keys: keys(1), Volume: true}
	for _, stop := range []script{{}, {Wipe: keys(1)}, {}} {
		s.apply("a", run)
		s.await("a", tally{Ready: 1})
		s.apply("a", stop)
		s.await("a", tally{})
		s.restart()
	}
	volume := func(p frameworktest.Process) string {
		return fmt.Sprint(p.Slave, p.Task.Resources.Volumes()[0].Volume.ID)
	}
	runs := s.f.Processes()
	require.Equal(t, volume(runs[0]), volume(runs[1]))
	require.NotEqual(t, volume(runs[1]), volume(runs[2]))
	require.ErrorContains(t, s.do(controllercore.Request{Verb: controllercore.Delete, Name: "a", Force: true}).Err, "has persistent volumes")
	s.remove("a", DeleteOptions{Wipe: true})
	s.Run(time.Minute)
	require.Equal(t, []string{"epoch"}, slices.Collect(maps.Keys(s.entries())), "slaves have confirmed both wipes")
}

// The task returns to its volumes however the hold ends, even if it is never retried otherwise.
func TestVolumes_HoldStopsTheTask(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: keys(1), Volume: true, Command: "serve"})
	s.await("a", tally{Ready: 1})
	volume := s.f.Processes()[0].Task.Resources.Volumes()[0].Volume.ID
	hold := func(h kindapi.Hold) controllercore.Reply {
		return s.do(controllercore.Request{Verb: controllercore.Hold, Name: "a", Volumes: strings.TrimSuffix(volume, ".0"), Hold: h})
	}
	release := func() { hold(kindapi.Hold{Token: "mine", Release: true}) }
	expire := func() { s.Run(30 * time.Second) }

	for i, end := range []func(){release, expire, s.restart} {
		require.False(t, hold(kindapi.Hold{Token: "mine"}).Stopped)
		for range 3 {
			s.Run(20 * time.Second)
			require.True(t, hold(kindapi.Hold{Token: "mine"}).Stopped)
		}
		refusal := hold(kindapi.Hold{Token: "other", Release: true}).Err
		require.ErrorContains(t, refusal, "another command")
		require.Equal(t, offer.ReasonConditionFailed, refusal.Reason)
		require.Len(t, s.f.Processes(), i+1)

		end()
		s.Until(20*time.Second, func() bool { return len(s.f.Processes()) == i+2 })
		s.await("a", tally{Ready: 1})
		require.Equal(t, volume, s.f.Processes()[i+1].Task.Resources.Volumes()[0].Volume.ID)
	}
}

// The next object of a name may have another owner. Its slave still has the old volume when it is created.
func TestVolumes_AreNotInheritedWithAName(t *testing.T) {
	s, run := simulate(t, 1, scriptKind()), script{Keys: keys(1), Volume: true}
	s.apply("a", run)
	s.await("a", tally{Ready: 1})
	s.CutSlave(s.f.Processes()[0].Slave, time.Minute)
	s.remove("a", DeleteOptions{Wipe: true, Force: true})
	s.restart()
	s.apply("a", run)
	s.await("a", tally{Ready: 1})
	runs := s.f.Processes()
	require.NotEqual(t, runs[0].Task.Resources.Volumes()[0].Volume.ID, runs[1].Task.Resources.Volumes()[0].Volume.ID)
}

func TestVolumes_LongestNames(t *testing.T) {
	kind, name := scriptKind(), strings.Repeat("n", 63)
	kind.Name = name
	s := simulate(t, 1, kind)
	s.apply(name, script{Keys: []string{strings.Repeat("k", 80), ".."}, Volume: true})
	s.await(name, tally{Ready: 2})
}

func TestDelete_FinalizesFirst(t *testing.T) {
	kind := scriptKind()
	kind.Finalize = func(o *scripted, p *Pass) (bool, error) {
		p.Start("backup", "", script{Command: "true"}.task())
		backup, _ := p.Task("backup")
		return backup.Ended && o.Name != "stuck", nil
	}
	s := simulate(t, 1, kind)
	s.apply("a", script{Keys: keys(1)})
	s.await("a", tally{Ready: 1})
	s.remove("a", DeleteOptions{})
	require.True(t, s.f.Processes()[0].Ended.After(s.f.Processes()[1].Ended))

	s.apply("stuck", script{Keys: keys(1), Volume: true})
	s.await("stuck", tally{Ready: 1})
	s.CutSlave(s.f.Processes()[2].Slave, 5*time.Minute)
	require.Nil(t, s.do(controllercore.Request{Verb: controllercore.Delete, Name: "stuck", Wipe: true}).Err)
	s.Run(time.Minute)
	require.ErrorContains(t, s.do(controllercore.Request{Verb: controllercore.Apply, Name: "stuck", Spec: []byte("{}")}).Err, "is being deleted")
	s.remove("stuck", DeleteOptions{Force: true})
	require.Equal(t, 1, s.Running())
	s.restart()
	s.Run(6 * time.Minute)
	require.Zero(t, s.Running())
	require.Len(t, s.entries(), 1)
}

func TestDamage_FreezesOneObject(t *testing.T) {
	for _, damage := range [][3]string{
		{"object/a", "{", "its record is damaged"},
		{"object/a", `{"Generation": 1, "Spec": {"keys": 1}, "Status": {}}`, "decode the stored object"},
		{"object/a", `{"Generation": 1, "Version": 9, "Spec": {}, "Status": {}}`, "it has version 9, and the leading instance knows only version 0; it resumes when the newer program leads"},
		{"task/a/0", "[]", `task "0" is damaged`},
		{"template/a/0", "{}", "does not fit"},
		{"template/a/0", `{"Task": {}}`, `task "0" is not valid`},
	} {
		s := simulate(t, 1, scriptKind())
		s.apply("a", script{Keys: keys(2)})
		s.await("a", tally{Ready: 2})
		s.put(damage[0], damage[1])
		s.restart()
		s.apply("b", script{Keys: keys(1)})
		s.Run(time.Minute)
		require.Contains(t, s.get("a").Error, damage[2])
		require.Equal(t, damage[1], string(s.entries()[damage[0]]))
		require.Equal(t, 3, s.Running())
		s.remove("a", DeleteOptions{Force: true})
		s.Run(10 * time.Second)
		require.Equal(t, 1, s.Running())
		require.Len(t, s.entries(), 5)
	}
}

func TestMigrate_RestartsNothing(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	s.apply("a", script{Keys: keys(1)})
	s.await("a", tally{Ready: 1})
	s.kind.Version, s.kind.Migrate = 1, func(_ int, old, _ json.RawMessage) (spec script, _ tally, err error) {
		err = json.Unmarshal(old, &spec)
		spec.Keys = append(spec.Keys, "added")
		return spec, tally{}, err
	}
	s.restart()
	s.await("a", tally{Ready: 2})
	require.Len(t, s.f.Processes(), 2)
	require.JSONEq(t, `{"keys": ["0", "added"]}`, string(s.get("a").Spec))
	require.ErrorContains(t, s.do(controllercore.Request{Verb: controllercore.Apply, Name: "a", Spec: []byte("{}"), Version: new(0)}).Err, "has version 0")
}

func TestRequests_RepeatsAndLimits(t *testing.T) {
	s := simulate(t, 1, scriptKind())
	first := controllercore.Request{Verb: controllercore.Apply, Name: "a", Spec: []byte("{}"), ID: "first", Generation: new(int64(0))}
	require.Nil(t, s.do(first).Err)
	s.apply("a", script{Protect: 1})
	s.restart()
	require.JSONEq(t, `{"protect": 1}`, string(s.do(first).Object.Spec))
	refused := 0
	for _, name := range keys(30) {
		s.in.Do(controllercore.Request{Verb: controllercore.Apply, Name: name, Spec: []byte("{}")}, func(r controllercore.Reply) {
			if r.Err != nil && strings.Contains(r.Err.Message, "the kind would have 21 objects") {
				refused++
			}
		})
	}
	s.Run(10 * time.Second)
	require.Equal(t, 11, refused)
	late := controllercore.Request{Verb: controllercore.Apply, Name: "late", Spec: []byte("{}"), ID: "late"}
	require.NotNil(t, s.do(late).Err)
	s.remove("a", DeleteOptions{})
	require.NotNil(t, s.do(late).Err, "its caller may have seen the refusal")
	s.apply("b", script{})
}

func TestFaults(t *testing.T) {
	seeds := uint64(1)
	if testenv.Thorough(t) {
		seeds = 8
	}
	for seed := range cmp.Or(*faultSeeds, seeds) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			s := simulate(t, seed+1, scriptKind())
			specs := map[string]script{"plain": {Protect: 1}, "gang": {Gang: 2}, "leased": {Lease: 20 * time.Second},
				"volume": {Volume: true}, "once": {Command: "true"}}
			names := slices.Sorted(maps.Keys(specs))
			for round, n := range []int{2, 3, 1, 3} {
				for _, name := range names {
					spec := specs[name]
					if spec.Keys = keys(n); name == "once" {
						spec.Keys = keys(round + 1)
					}
					s.apply(name, spec)
				}
				s.Trouble(time.Duration(round%2*30_000+int(seed%20)) * time.Millisecond)
				s.restart()
			}
			for _, name := range []string{"plain", "gang", "leased", "volume"} {
				s.await(name, tally{Ready: 3})
			}
			s.Until(20*time.Minute, func() bool { return s.Running() == 15 })
			last := map[string]frameworktest.Process{}
			for _, p := range s.f.Processes() {
				if before, ran := last[p.Task.Name]; ran {
					require.NotContains(t, p.Task.Name, "once")
					require.False(t, p.Task.Lease > 0 && (before.Ended.IsZero() || before.Ended.After(p.Began)), "%s overlaps", p.Task.ID)
				}
				last[p.Task.Name] = p
			}
			for _, name := range names {
				s.remove(name, DeleteOptions{Wipe: true})
			}
			s.Until(20*time.Minute, func() bool { return s.Running() == 0 })
			for key := range s.entries() {
				require.Regexp(t, "^(epoch|destroy/)", key)
			}
		})
	}
}
