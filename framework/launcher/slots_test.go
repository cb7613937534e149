package launcher_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/internal/warmcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/internal/queue"
	"github.com/meros-project/meros/framework/task"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

func TestSlots_CarryABurst(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore, "a", 500), s.quickCalls(s.other, "b", 500))
		require.NoError(s.t, s.breaches(true))

		require.Greater(s.t, s.turns(), 900)
		require.Less(s.t, len(s.slots), 100)
		for _, life := range s.slots {
			require.LessOrEqual(s.t, life.ended.Sub(life.began), warmcall.MaxSlotAge)
		}
		for id, o := range s.ended {
			require.EqualValues(s.t, id, o.Status.TaskID)
			require.Empty(s.t, o.Status.Labels)
		}
	})
}

func TestSlots_NoneForOtherCalls(t *testing.T) {
	quick := func(change func(*launcher.Task)) func(*burstSite) {
		return func(s *burstSite) {
			calls := s.quickCalls(s.chore, "quick", 40)
			for i := range calls {
				change(&calls[i])
			}
			s.enqueue(calls)
		}
	}
	for name, submit := range map[string]func(*burstSite){
		"at most once":   quick(func(t *launcher.Task) { t.Retry = &launcher.Retry{Losses: launcher.Never} }),
		"bounded losses": quick(func(t *launcher.Task) { t.Retry = &launcher.Retry{Losses: 2} }),
		"never replaced": quick(func(t *launcher.Task) { t.Unreachable = &core.Unreachable{Replace: core.Wait} }),
		"borrows":        quick(func(t *launcher.Task) { t.Borrow = true }),
		"in a set":       quick(func(t *launcher.Task) { t.Set = "set" }),
		"large": quick(func(t *launcher.Task) {
			t.Task.Data = append(t.Task.Data, strings.Repeat(" ", warmcall.MaxSlotInput)...)
		}),
		"constrained": quick(func(t *launcher.Task) {
			t.Constraints = []core.Constraint{{Field: core.FieldHostname, Op: core.Like, Value: ".*"}}
		}),
		"prepared": func(s *burstSite) {
			s.cfg.Prepare = func(*offer.Task, launcher.Placed) error { return nil }
			s.restart(0)
			s.enqueue(s.quickCalls(s.chore, "quick", 40))
		},
		"slow": func(s *burstSite) {
			for i := range 12 {
				s.enqueue([]launcher.Task{s.choreOf(s.chore, fmt.Sprint("slow", i), time.Second)})
			}
		},
		"lone": func(s *burstSite) {
			for i := range 8 {
				s.enqueue(s.quickCalls(s.chore, fmt.Sprint("lone", i), 1))
				s.Run(time.Second)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				submit(s)
				require.NoError(s.t, s.breaches(true))
				require.Empty(s.t, s.slots)
			})
		})
	}
}

// Calls of different sizes never follow each other, so a slot has exactly what its call has asked for.
func TestSlots_HaveTheResourcesOfTheirCalls(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		small := s.chore.With(task.Options{Warm: true, Resources: resource.Must("cpus:0.5;mem:64")})
		s.enqueue(s.quickCalls(small, "small", 200), s.quickCalls(s.chore, "large", 200), s.quickCalls(small, "smaller", 200))
		require.NoError(s.t, s.breaches(true))

		sizes := map[string]int{}
		for id, o := range s.ended {
			if o.Placed.Slot != "" {
				sizes[id[:5]+" "+s.lifeOf(o.Placed.Slot).task.Resources.Scalar(resource.CPUs).String()]++
			}
		}
		require.Len(s.t, sizes, 2)
		require.Positive(s.t, sizes["small 0.5"]*sizes["large 1"])
	})
}

func TestSlots_CancelHitsOneCall(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.amidBacklog(s.chore, "slow", time.Hour)
		require.NoError(s.t, s.call(0, launcher.Request{Cancel: "slow"}).err)

		require.NoError(s.t, s.breaches(true, "slow"))
		require.Equal(s.t, offer.Killed, s.wait(0, "slow").State)
		require.ErrorIs(s.t, s.runsOf("slow")[0].stopped, context.Canceled)
	})
}

// Cancels meet quick calls at each moment: while they wait, are handed over, run, or have just ended.
func TestSlots_CancelsRaceWithTurns(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		var cancelled []string
		s.onMessage = func(p *burstWorker, data []byte) bool {
			for e := range warmcall.Entries(data) {
				if id := string(e.Attempt); strings.HasSuffix(id, "0") {
					cancelled = append(cancelled, id)
					s.After(time.Duration(len(cancelled)%8)*time.Millisecond, func() { s.send(0, launcher.Request{Cancel: id}) })
				}
			}
			p.deliverLater(time.Duration(len(cancelled)%3)*5*time.Millisecond, data)
			return false
		}
		s.enqueue(s.quickCalls(s.chore, "quick", 600))
		s.drain()

		require.NoError(s.t, s.breaches(true, cancelled...))
		states := map[offer.State]int{}
		for id, r := range s.results() {
			states[r.State]++
			require.Equal(s.t, 1, r.Attempts, id)
		}
		require.Positive(s.t, states[offer.Killed])
		require.Len(s.t, states, 2)
	})
}

func TestSlots_EachCallHasItsOwnTimeout(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.amidBacklog(s.chore.With(task.Options{Warm: true, Timeout: time.Second}), "slow", time.Hour)
		require.NoError(s.t, s.breaches(true, "slow"))

		require.Equal(s.t, offer.ReasonMaxCompletionTimeReached, s.wait(0, "slow").Reason)
		for _, id := range s.submitted {
			if s.ended[id].Placed.Slot != "" { // the first calls have waited for their worker
				require.Equal(s.t, time.Second, s.runsOf(id)[0].deadline, id)
			}
		}
	})
}

func TestSlots_IgnoredTimeoutNamesTheCallsLimit(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		// To its slave, the call never returns.
		s.onStatus = func(st *offer.Status) bool { return !st.State.Terminal() || !hasEntryFor(st.Data, "slow") }
		s.amidBacklog(s.chore.With(task.Options{Warm: true, Timeout: 300 * time.Millisecond}), "slow", time.Hour)
		s.drain()

		result := s.wait(0, "slow")
		require.Equal(s.t, offer.ReasonMaxCompletionTimeReached, result.Reason)
		require.Contains(s.t, result.Message, "it ran longer than 300ms")
	})
}

func TestSlots_KeepToTheTimeLimitsOfARole(t *testing.T) {
	for name, x := range map[string]struct {
		limits  offer.TimeLimits
		timeout time.Duration
	}{
		"maximum": {offer.TimeLimits{Max: time.Minute}, time.Minute},
		"default": {offer.TimeLimits{Default: time.Minute}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withBursts(t, frameworktest.Config{Roles: []frameworktest.Role{{Name: "timed", TimeLimits: x.limits}}}, func(s *burstSite) {
				s.enqueue(inRole("timed", s.quickCalls(s.chore.With(task.Options{Warm: true, Timeout: x.timeout}), "quick", 100)))
				require.NoError(s.t, s.breaches(true))

				require.Empty(s.t, s.slots)
				for _, id := range s.submitted[4:] { // the first calls have waited for their workers
					require.InDelta(s.t, 60, s.runsOf(id)[0].deadline.Seconds(), 0.1, id)
					require.Zero(s.t, s.ended[id].Failures+s.ended[id].Losses, id)
				}
			})
		})
	}
}

func inRole(role string, calls []launcher.Task) []launcher.Task {
	for i := range calls {
		calls[i].Role = role
	}
	return calls
}

func TestSlots_PreemptionHitsOneCall(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore, "quick", 100))
		var slow []string
		var calls []launcher.Task
		for i := range 4 {
			slow = append(slow, fmt.Sprint("slow", i))
			calls = append(calls, s.choreOf(s.chore, slow[i], 10*time.Minute))
		}
		s.enqueue(calls, s.quickCalls(s.chore, "behind", 100))
		s.Run(10 * time.Second)
		urgent := timedJob("urgent", "1s")
		urgent.Priority, urgent.Preempt = 5, true
		require.NoError(s.t, s.submit(0, urgent))
		require.NoError(s.t, s.wait(0, "urgent").Err())

		var hit []string
		for _, id := range slow {
			if s.runsOf(id)[0].stopped != nil {
				hit = append(hit, id)
			}
		}
		require.Len(s.t, hit, 1)
		require.NotEmpty(s.t, s.inspect(0, hit[0]).History[0].Slot)
		require.NoError(s.t, s.breaches(true, hit...))
		require.Zero(s.t, s.ended[hit[0]].Losses+s.ended[hit[0]].Failures)
	})
}

// mostAtOnce returns how many of the calls with a prefix have run at one time.
func (s *burstSite) mostAtOnce(prefix string) (most int) {
	var runs []*choreRun
	for _, id := range s.submitted {
		if strings.HasPrefix(id, prefix) {
			runs = append(runs, s.runsOf(id)...)
		}
	}
	for _, a := range runs {
		overlaps := func(b *choreRun) bool { return !b.began.After(a.began) && b.ended.After(a.began) }
		most = max(most, len(slices.DeleteFunc(slices.Clone(runs), func(b *choreRun) bool { return !overlaps(b) })))
	}
	return most
}

func TestSlots_KeepLimitsAndQuotas(t *testing.T) {
	capped := frameworktest.Role{Name: "capped", Limit: resource.Must("cpus:2").Quantities()}
	withBursts(t, frameworktest.Config{Roles: []frameworktest.Role{capped}}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore.LimitBy(nil, launcher.Limit{Running: 1}), "keyed", 100), s.quickCalls(s.chore, "free", 300))
		s.drain()
		s.enqueue(inRole("capped", s.quickCalls(s.chore, "capped", 300)))
		require.NoError(s.t, s.breaches(true))

		require.Equal(s.t, 1, s.mostAtOnce("keyed"))
		require.Equal(s.t, 2, s.mostAtOnce("capped"))
		inSlots := map[string]int{}
		for id, o := range s.ended {
			if prefix, _, _ := strings.Cut(id, "-"); o.Placed.Slot != "" {
				inSlots[prefix]++
			}
		}
		require.Greater(s.t, inSlots["keyed"], 25)
		require.Greater(s.t, inSlots["capped"], 150)
	})
}

// startsAfter counts the calls with a prefix that have begun after a time.
func (s *burstSite) startsAfter(prefix string, t time.Time) (n int) {
	for _, id := range s.submitted {
		if runs := s.runsOf(id); strings.HasPrefix(id, prefix) && len(runs) > 0 && runs[0].began.After(t) {
			n++
		}
	}
	return n
}

func TestSlots_YieldToAHigherPriority(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore, "low", 2000))
		s.Until(time.Minute, func() bool { return s.turns() > 100 })
		high := s.choreOf(s.chore.With(task.Options{Warm: true, Priority: 1}), "high", quickChore)
		submitted := s.Now()
		s.enqueue([]launcher.Task{high})
		require.NoError(s.t, s.breaches(true))

		// Those that were on their way may begin first, on each of the four cpus.
		passed := s.startsAfter("low", submitted) - s.startsAfter("low", s.runsOf("high")[0].began)
		require.LessOrEqual(s.t, passed, 12)
		require.Greater(s.t, s.startsAfter("low", submitted), 500)
	})
}

func TestSlots_KeepAPause(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.enqueue(s.quickCalls(s.chore, "paused", 1000), s.quickCalls(s.other, "other", 300))
		s.Until(time.Minute, func() bool { return s.turns() > 100 })
		s.admin(0, queue.Admin{Op: queue.Pause, ID: "chore"})
		paused := s.Now().Add(20 * time.Millisecond) // for attempts that had begun
		require.NoError(s.t, s.wait(0, "other-299").Err())
		require.Zero(s.t, s.startsAfter("paused", paused))

		s.admin(0, queue.Admin{Op: queue.Unpause, ID: "chore"})
		require.NoError(s.t, s.breaches(true))
		require.Positive(s.t, s.startsAfter("paused", paused))
	})
}

// While slots fill the cluster, another role asks for half of it.
func TestSlots_LeaveOthersTheirShare(t *testing.T) {
	for _, who := range []string{"framework", "tenant"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			withBursts(t, frameworktest.Config{}, func(s *burstSite) {
				rival := 0
				if who == "framework" {
					rival = 1
					s.l = append(s.l, s.launcher())
					s.f = append(s.f, s.Start(framework.Config{Name: "rival"}, s.l[rival]))
				}
				require.NoError(s.t, s.submit(rival, inRole("rival", []launcher.Task{timedJob("joins", "1ms")})...))
				s.wait(rival, "joins")
				s.enqueue(s.quickCalls(s.chore, "backlog", 5000))

				for round := range 5 {
					s.Run(time.Duration(300+170*round) * time.Millisecond)
					asked := s.Now()
					ids := []string{fmt.Sprint("a", round), fmt.Sprint("b", round)}
					require.NoError(s.t, s.submit(rival, inRole("rival", []launcher.Task{timedJob(ids[0], "1500ms"), timedJob(ids[1], "1500ms")})...))
					for _, id := range ids {
						s.wait(rival, id)
						i := slices.IndexFunc(s.f[rival].Processes(), func(p frameworktest.Process) bool { return p.Task.Name == id })
						require.LessOrEqual(s.t, s.f[rival].Processes()[i].Began.Sub(asked), warmcall.MaxSlotAge, id)
					}
					require.Positive(s.t, s.openCalls(), "the backlog lasts")
				}
			})
		})
	}
}

// On a full cluster, an idle slot would make each call of another kind wait for it.
func TestSlots_DoNotHoldUpAlternatingKinds(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		s.LoseSlave(1, time.Hour)
		s.Run(2 * time.Minute)
		alternate := func(prefix string, retry *launcher.Retry) time.Duration {
			began := s.Now()
			for i := range 60 {
				f := s.chore.With(task.Options{Warm: true, Retry: retry, Resources: resource.Must(fmt.Sprint("cpus:2;mem:", 100+i%2))})
				id := fmt.Sprint(prefix, i)
				s.soon(launcher.Request{Tasks: []launcher.Task{s.choreOf(f, id, 0)}, Wait: id})
			}
			return s.Now().Sub(began)
		}
		withoutSlots := alternate("single", atMostOnce.Retry)
		require.Less(s.t, alternate("shared", nil), withoutSlots*5/4)
		require.NotEmpty(s.t, s.slots)
		require.Less(s.t, len(s.slots), 20, "a kind whose slot has been in the way gets none for a while")
	})
}

func TestSlots_RunWorkflows(t *testing.T) {
	withBursts(t, frameworktest.Config{}, func(s *burstSite) {
		var calls []launcher.Task
		for i := range 8 {
			call, err := s.steps().Task(fmt.Sprint("flow", i), 20)
			require.NoError(s.t, err)
			calls = append(calls, call)
		}
		s.enqueue(calls)
		s.drain()
		s.restart(0)

		for _, id := range s.submitted {
			j := s.inspect(0, id)
			require.Equal(s.t, "20", string(j.Result))
			require.Equal(s.t, "20", string(j.Checkpoint), "its result has not overtaken its checkpoint")
			require.Equal(s.t, 22, j.Attempts, "one for its mark, one for each step, and the last")
			require.NotEmpty(s.t, j.History[len(j.History)-2].Slot+j.History[len(j.History)-3].Slot, "earlier slots are stored")
		}
		require.Greater(s.t, s.turns(), 8*30)
	})
}
