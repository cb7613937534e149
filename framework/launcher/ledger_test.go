package launcher_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/frameworktest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// A notary takes its time to write outcomes down, and fails now and then.
type notary struct {
	t       testing.TB
	random  *rand.Rand
	slow    time.Duration // at most, for a batch
	fails   float64       // as often
	batches int
	open    bool
	written map[offer.TaskID]bool // attempts
	ended   map[offer.TaskID]offer.State
}

func newNotary(t testing.TB, slow time.Duration, fails float64) *notary {
	return &notary{t: t, random: rand.New(rand.NewPCG(1, 1)), slow: slow, fails: fails, written: map[offer.TaskID]bool{}, ended: map[offer.TaskID]offer.State{}}
}

func (n *notary) told(l *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
	require.False(n.t, n.open, "a second batch before the first is written down")
	require.NotEmpty(n.t, outcomes)
	n.open = true
	write := func(context.Context, *framework.Session) error {
		n.open = false
		if n.random.Float64() < n.fails {
			done(errors.New("the disk is full"))
			return nil
		}
		n.batches++
		for _, o := range outcomes {
			switch o.Kind {
			case launcher.Launching:
				n.written[o.Placed.Task] = true
			case launcher.Ended:
				n.ended[o.Task] = o.Status.State
			}
		}
		done(nil)
		done(errors.New("said twice, and not heard"))
		return nil
	}
	if n.slow == 0 || n.random.IntN(4) == 0 {
		_ = write(nil, nil)
		return
	}
	l.Session().After(time.Duration(n.random.Int64N(int64(n.slow))), write)
}

// launcher makes one whose tasks must be written down before they are launched.
func (n *notary) launcher(cfg launcher.Config, tasks ...launcher.Task) *launcher.Launcher {
	cfg.OnOutcomes = n.told
	cfg.Prepare = func(task *offer.Task, _ launcher.Placed) error {
		require.True(n.t, n.written[task.ID], "%s is launched, and not written down", task.ID)
		return nil
	}
	l, err := launcher.New(cfg)
	require.NoError(n.t, err)
	require.NoError(n.t, l.Submit(tasks...))
	return l
}

func TestNothingIsLaunchedBeforeItIsWrittenDownHoweverLongThatTakes(t *testing.T) {
	cfg := launcher.Config{Core: core.Config{Retry: launcher.Retry{Failures: launcher.Forever}, Unreachable: launcher.Unreachable{Replace: 2 * time.Minute}}}
	var n *notary
	frameworktest.Run(t, frameworktest.Config{Seeds: seeds(t, 20), Slaves: 5, Runs: upTo20Seconds}, func() framework.Scheduler {
		n = newNotary(t, 5*time.Second, 0.1)
		return n.launcher(cfg, many(60)...)
	}, frameworktest.Finished(60), frameworktest.NoDuplicate(), frameworktest.NothingLeft(), frameworktest.Holds("every end is written down", func(*frameworktest.Framework) bool {
		return len(n.ended) == 60
	}))
}

// What a program has not written down when it dies is told to the next one.
func TestAnEndThatWasNotWrittenDownIsToldToTheNextProcess(t *testing.T) {
	for seed := uint64(1); seed <= uint64(seeds(t, 5)); seed++ {
		c := frameworktest.New(t, frameworktest.Config{Seed: seed, Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return 5 * time.Second, offer.Exit{} }})
		placed := map[offer.TaskID]launcher.Placed{}
		var held func(error)
		l, err := launcher.New(launcher.Config{OnOutcomes: func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
			if outcomes[0].Kind != launcher.Launching {
				held = done
				return
			}
			for _, o := range outcomes {
				placed[o.Task] = o.Placed
			}
			done(nil)
		}})
		require.NoError(t, err)
		require.NoError(t, l.Submit(many(3)...))
		f := c.Start(framework.Config{Name: "launcher"}, l)
		c.Until(time.Minute, func() bool { return held != nil })
		c.Run(20 * time.Second) // all have ended
		c.KillLeader(time.Second)
		c.Run(time.Minute) // and a new leader has asked

		n := newNotary(t, time.Second, 0)
		again := n.launcher(launcher.Config{})
		for _, x := range many(3) {
			require.NoError(t, again.Adopt(x, placed[x.Task.ID], offer.Staging))
		}
		f.Restart(again)
		c.Until(time.Minute, func() bool { return len(n.ended) == 3 })
		for id, state := range n.ended {
			require.Equal(t, offer.Finished, state, id)
			require.Equal(t, 1, f.Started(id))
		}
		f.Expect(frameworktest.NothingLeft())
	}
}

func TestWhatWaitsToBeWrittenDownHoldsUpNothingElse(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} }})
	var batches [][]launcher.Outcome
	var dones []func(error)
	l, err := launcher.New(launcher.Config{OnOutcomes: func(_ *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
		batches, dones = append(batches, outcomes), append(dones, done)
	}})
	require.NoError(t, err)
	require.NoError(t, l.Submit(many(4)...))
	f := c.Start(framework.Config{Name: "launcher"}, l)
	c.Until(time.Minute, func() bool { return len(batches) == 1 })
	require.Len(t, batches[0], 4, "what comes up at once is told at once")

	require.NoError(t, l.Kill("t0", nil))
	require.NoError(t, l.Submit(command("late", "cpus:1000")))
	c.Run(2 * time.Minute) // longer than core.Config.Silence: nobody asks the master for what it cannot know
	require.Zero(t, c.Running())
	require.Len(t, batches, 1)
	why, waits := l.Explain("late")
	require.True(t, waits)
	require.Contains(t, why.Why, "needs 1000 cpus", "offers are matched meanwhile")

	dones[0](errors.New("the disk is full"))
	c.Until(time.Minute, func() bool { return len(batches) == 2 })
	require.Equal(t, batches[0], batches[1])
	dones[0](nil) // too late to count
	c.Run(10 * time.Second)
	require.Zero(t, c.Running())
	dones[1](nil)
	c.Until(5*time.Minute, func() bool {
		if len(dones) > 2 {
			dones[len(dones)-1](nil)
		}
		return c.Running() == 3
	})
	for i := 1; i < 4; i++ { // the first offers were void by then, and each has another attempt
		id := fmt.Sprint("t", i)
		require.Equal(t, 1, f.Started(offer.TaskID(id))+f.Started(offer.TaskID(id+".2")), id)
	}
}

// The answer to a kill of what was never launched would come when the task has been submitted again, and end that one.
func TestATaskThatWasNotLaunchedIsNotKilled(t *testing.T) {
	c := frameworktest.New(t, frameworktest.Config{Runs: func(*rand.Rand, *offer.Task) (time.Duration, offer.Exit) { return time.Hour, offer.Exit{} }})
	var kinds []launcher.Kind
	veto := true
	l, err := launcher.New(launcher.Config{
		OnOutcomes: func(l *launcher.Launcher, outcomes []launcher.Outcome, done func(error)) {
			for _, o := range outcomes {
				if kinds = append(kinds, o.Kind); o.Kind == launcher.Ended && veto {
					veto = false
					require.NoError(t, l.Submit(command("t", "cpus:1")))
				}
			}
			if veto {
				require.NoError(t, l.Kill("t", nil))
			}
			done(nil)
		},
		Prepare: func(*offer.Task, launcher.Placed) error {
			if veto {
				return errors.New("not now")
			}
			return nil
		},
	})
	require.NoError(t, err)
	require.NoError(t, l.Submit(command("t", "cpus:1")))
	c.Start(framework.Config{Name: "launcher"}, l)
	c.Until(time.Minute, func() bool { return c.Running() == 1 })
	c.Run(time.Minute)
	require.Equal(t, 1, c.Running())
	require.Equal(t, []launcher.Kind{launcher.Launching, launcher.Ended, launcher.Launching, launcher.Changed}, kinds)
}
