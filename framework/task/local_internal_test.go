package task

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/executor"
	"github.com/meros-project/meros/framework/internal/executorhost"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

var localOptions = Options{Warm: true, Local: true}

// A localRig plays the slave and the launcher to a worker that runs the workflow w, in virtual time.
type localRig struct {
	executorhost.Host
	t        *testing.T
	worker   *worker
	session  *executor.Session
	statuses chan offer.Status
	stopped  atomic.Bool

	given   envelope.Attempt
	options Options // of the workflow
	version int
	step    *Function[int, int]
	runs    atomic.Int32
}

func withRig(t *testing.T, step func(context.Context, int) (int, error), test func(*testing.T, *localRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &localRig{t: t, session: new(executor.Session), statuses: make(chan offer.Status, 100), options: Options{Warm: true}}
		r.given = envelope.Attempt{Job: "w", Workflow: true, Permit: &envelope.Permit{Worker: "worker"}}
		r.step = Func("step", func(ctx context.Context, in int) (int, error) {
			r.runs.Add(1)
			return step(ctx, in)
		}).With(localOptions)
		r.worker = &worker{functions: map[string]*definition{"step": r.step.def}, calls: map[offer.TaskID]*warmCall{},
			values: context.Background(), stop: func(error) { r.stopped.Store(true) }}
		executorhost.Bind(r.session, r)
		test(t, r)
	})
}

func (r *localRig) Describe() (offer.Slave, offer.Framework, offer.Executor) {
	return offer.Slave{}, offer.Framework{Capabilities: offer.KillingState}, offer.Executor{}
}

func (r *localRig) Update(st offer.Status) {
	if len(st.Data) > 0 {
		r.statuses <- st
	}
}

func (r *localRig) launch(body func(context.Context) (int, error)) {
	f := Workflow("w", func(ctx context.Context, _ int) (int, error) { return body(ctx) }).WithVersion(r.version).With(r.options)
	r.worker.functions["w"] = f.def
	call, err := f.Task("w", 0)
	require.NoError(r.t, err)
	call.Task.Data = r.given.Wrap(call.Task.Data, "")
	require.NoError(r.t, r.worker.Launch(r.t.Context(), r.session, call.Task))
}

func (r *localRig) oneStep(ctx context.Context) (int, error) { return r.step.Start(ctx, "x", 1).Wait() }

func (r *localRig) nextStep() *envelope.LocalStep {
	st := <-r.statuses
	step := envelope.ParseLocalStep(st.Data)
	require.NotNil(r.t, step, "%s", st.Data)
	return step
}

func (r *localRig) answer(o envelope.Outcome, permit *envelope.Permit) {
	data, err := json.Marshal(envelope.Page{Task: "w", Local: true, Outcomes: []envelope.Outcome{o}, Permit: permit})
	require.NoError(r.t, err)
	require.NoError(r.t, r.worker.Message(r.t.Context(), r.session, data))
}

func storedStep(key, input, result string) envelope.Outcome {
	return envelope.Outcome{Key: key, Digest: envelope.Digest("step", []byte(input)), Data: []byte(result)}
}

// suspendedFor returns the keys of the children with which the attempt ends.
func (r *localRig) suspendedFor() (keys []string) {
	st := <-r.statuses
	report := envelope.ParseReport(st.Data)
	require.NotNil(r.t, report, "%s", st.Data)
	require.Equal(r.t, envelope.Suspended, report.Kind, report.Text)
	children, err := report.Children()
	require.NoError(r.t, err)
	for _, c := range children {
		keys = append(keys, c.Key)
	}
	return keys
}

func TestLocal_GoesOnWithTheStoredResult(t *testing.T) {
	var id, header string
	describe := func(ctx context.Context, in int) (int, error) {
		id, header = ID(ctx), Header(ctx, "trace")
		return in, nil
	}
	withRig(t, describe, func(t *testing.T, r *localRig) {
		r.launch(func(ctx context.Context) (n int, err error) {
			for _, key := range []string{"x", "y", "z"} {
				if n, err = r.step.Start(WithHeader(ctx, "trace", key), key, n).Wait(); err != nil {
					return 0, err
				}
			}
			return n, nil
		})
		require.Equal(t, "0", string(r.nextStep().Data))
		require.Equal(t, []string{"w:x", "x"}, []string{id, header})
		r.answer(storedStep("x", "0", "41"), r.given.Permit)

		require.Equal(t, "41", string(r.nextStep().Data))
		r.answer(storedStep("x", "0", "41"), r.given.Permit) // a late repeat is no permit
		r.answer(storedStep("y", "41", "41"), nil)
		require.Equal(t, []string{"z"}, r.suspendedFor())
		require.EqualValues(t, 2, r.runs.Load())
	})
}

func TestLocal_RunsTheInputOfStart(t *testing.T) {
	withRig(t, identity[int], func(t *testing.T, r *localRig) {
		list := Func("list", identity[[]int]).With(localOptions)
		r.worker.functions["list"] = list.def
		r.launch(func(ctx context.Context) (int, error) {
			in := []int{1}
			step := list.Start(ctx, "x", in)
			in[0] = 2
			return 0, errorOf(step.Wait())
		})
		require.Equal(t, "[1]", string(r.nextStep().Data))
		r.worker.running.Wait()
	})
}

func TestLocal_IsScheduledInDoubt(t *testing.T) {
	stepWith := func(o Options) func(*localRig) {
		o.Warm, o.Local = true, true
		return func(r *localRig) { r.step = r.step.With(o) }
	}
	timeouts := func(workflow, step time.Duration) func(*localRig) {
		return func(r *localRig) {
			r.options.Timeout = workflow
			stepWith(Options{Timeout: step})(r)
		}
	}
	for name, change := range map[string]func(*localRig){
		"no permit":      func(r *localRig) { r.given.Permit = nil },
		"not local":      func(r *localRig) { r.step = r.step.With(Options{Warm: true}) },
		"not registered": func(r *localRig) { delete(r.worker.functions, "step") },
		"a workflow":     func(r *localRig) { r.step.def.workflow = true },
		"other worker":   stepWith(Options{Worker: "other"}),
		"other secrets":  stepWith(Options{Secrets: []offer.SecretRef{{Name: "db", Variable: "DB"}}}),
		"borrows":        stepWith(Options{Borrow: true}),
		"more memory":    stepWith(Options{Resources: resource.Must("cpus:1;mem:129")}),
		"a GPU":          stepWith(Options{Resources: resource.Must("cpus:1;mem:128;gpus:1")}),
		"higher limit":   stepWith(Options{Limits: []offer.Limit{{Name: resource.CPUs, Amount: offer.NoLimit}}}),
		"deadline":       stepWith(Options{Deadline: time.Hour}),
		"heartbeat":      stepWith(Options{Heartbeat: time.Hour}),
		"longer grace":   stepWith(Options{Grace: time.Hour}),
		"bounded losses": stepWith(Options{Retry: &launcher.Retry{Losses: 1}}),
		"invalid":        stepWith(Options{Retry: &launcher.Retry{Factor: 0.5}}),
		"limited":        func(r *localRig) { r.step = r.step.LimitBy(nil, launcher.Limit{Running: 1}) },
		"later":          func(r *localRig) { r.step = r.step.At(time.Now().Add(time.Hour)) },
		"overdue":        func(r *localRig) { r.step = r.step.At(time.Now().Add(-time.Hour)) },
		"no timeout":     timeouts(time.Minute, 0),
		"long timeout":   timeouts(time.Minute, 59*time.Second),
		"restarted":      func(r *localRig) { r.given.Children = []envelope.Outcome{{Key: "x", Pending: true, Restart: true}} },
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, identity[int], func(t *testing.T, r *localRig) {
				change(r)
				r.launch(r.oneStep)
				require.Equal(t, []string{"x"}, r.suspendedFor())
				require.Zero(t, r.runs.Load())
			})
		})
	}
}

func TestLocal_DoesNotRunAheadOfTheHistory(t *testing.T) {
	for name, prepare := range map[string]func(*localRig) func(context.Context){
		"version is not stored": func(r *localRig) func(context.Context) {
			r.version = 1
			return func(context.Context) {}
		},
		"history is not reached": func(r *localRig) func(context.Context) {
			r.given.Children = []envelope.Outcome{storedStep("old", "1", "1")}
			return func(context.Context) {}
		},
		"another step is open": func(r *localRig) func(context.Context) {
			return func(ctx context.Context) { r.step.Start(ctx, "other", 1) }
		},
		"a start was refused": func(r *localRig) func(context.Context) {
			return func(ctx context.Context) { r.step.Start(ctx, "no/key", 1) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRig(t, identity[int], func(t *testing.T, r *localRig) {
				before := prepare(r)
				r.launch(func(ctx context.Context) (int, error) {
					before(ctx)
					return r.oneStep(ctx)
				})
				r.worker.running.Wait()
				require.Zero(t, r.runs.Load())
			})
		})
	}
}

// A node that stops gives its calls 3 s. A slow replay must not use up the time for local steps.
func TestLocal_ChainEndsTwoSecondsAfterTheReplay(t *testing.T) {
	const took = 500 * time.Millisecond
	slow := func(_ context.Context, in int) (int, error) {
		time.Sleep(took)
		return in, nil
	}
	withRig(t, slow, func(t *testing.T, r *localRig) {
		keys := strings.Fields("a b c d e f")
		r.launch(func(ctx context.Context) (int, error) {
			time.Sleep(5 * time.Second)
			for _, key := range keys {
				if _, err := r.step.Start(ctx, key, 1).Wait(); err != nil {
					return 0, err
				}
			}
			return 0, nil
		})
		defer r.worker.running.Wait()

		for _, key := range keys[:4] {
			require.Equal(t, took, r.nextStep().Took)
			r.answer(storedStep(key, "1", "1"), r.given.Permit)
		}
		require.Equal(t, []string{"e"}, r.suspendedFor())
	})
}

func TestLocal_SuspendsUnlessItsSuccessIsStored(t *testing.T) {
	for name, answer := range map[string]envelope.Outcome{
		"refused":     {Key: "x", Pending: true},
		"other input": storedStep("x", "2", "2"),
		"failed":      {Key: "x", Digest: envelope.Digest("step", []byte("1")), State: int(offer.Failed)},
	} {
		withRig(t, identity[int], func(t *testing.T, r *localRig) {
			r.launch(r.oneStep)
			r.nextStep()
			r.answer(answer, r.given.Permit)
			require.Equal(t, []string{"x"}, r.suspendedFor(), name)
		})
	}
}

func TestLocal_RepeatsItsReportAndGivesUp(t *testing.T) {
	withRig(t, identity[int], func(t *testing.T, r *localRig) {
		began := time.Now()
		r.launch(r.oneStep)
		for _, seconds := range []time.Duration{0, 1, 3, 7} {
			r.nextStep()
			require.Equal(t, seconds*time.Second, time.Since(began))
		}
		require.Equal(t, []string{"x"}, r.suspendedFor())
		require.EqualValues(t, 1, r.runs.Load())
	})
}

// A timeout would park the call, and a failover of the launcher would do that to all of them.
func TestLocal_SuspendsBeforeASilentLauncherUsesUpItsTimeout(t *testing.T) {
	withRig(t, identity[int], func(t *testing.T, r *localRig) {
		r.options.Timeout = 5 * time.Second
		r.step = r.step.With(Options{Warm: true, Local: true, Timeout: time.Second})
		r.launch(r.oneStep)
		r.worker.running.Wait()
		for len(r.statuses) > 1 {
			r.nextStep()
		}
		require.Equal(t, []string{"x"}, r.suspendedFor())
		require.EqualValues(t, 1, r.runs.Load())
	})
}

func TestLocal_FailureIsReportedAsTheSteps(t *testing.T) {
	fail := func(ctx context.Context, _ int) (int, error) {
		_ = SaveCheckpoint(ctx, 5)
		panic("boom")
	}
	withRig(t, fail, func(t *testing.T, r *localRig) {
		r.launch(r.oneStep)
		report := envelope.ParseReport(r.nextStep().Data)
		require.Equal(t, envelope.Panic, report.Kind)
		require.Equal(t, "5", string(report.Progress.Checkpoint))
		require.Nil(t, envelope.ParseReport((<-r.statuses).Data).Progress, "the checkpoint is not the workflow's")
	})
}

// The step's input may come from the checkpoint.
func TestLocal_WorkflowsCheckpointComesFirst(t *testing.T) {
	withRig(t, identity[int], func(t *testing.T, r *localRig) {
		r.launch(func(ctx context.Context) (int, error) {
			_ = SaveCheckpoint(ctx, 5)
			return r.oneStep(ctx)
		})
		report := envelope.ParseReport((<-r.statuses).Data)
		require.NotNil(t, report)
		require.Equal(t, "5", string(report.Progress.Checkpoint))
		r.nextStep()
		r.worker.running.Wait()
	})
}

func TestLocal_KillKeepsTheOutcome(t *testing.T) {
	finishAnyway := func(ctx context.Context, in int) (int, error) {
		<-ctx.Done()
		return in, nil
	}
	withRig(t, finishAnyway, func(t *testing.T, r *localRig) {
		r.launch(r.oneStep)
		synctest.Wait()
		require.NoError(t, r.worker.Kill(t.Context(), r.session, "w", offer.KillPolicy{}))
		st := <-r.statuses
		require.Equal(t, offer.Killing, st.State)
		require.EqualValues(t, offer.Finished, envelope.ParseLocalStep(st.Data).State)
		require.Equal(t, offer.Killed, (<-r.statuses).State)
	})
}

func TestLocal_OtherGoroutinesLeaveTheStepAlone(t *testing.T) {
	slow := func(ctx context.Context, in int) (int, error) {
		time.Sleep(time.Second)
		return in, ctx.Err()
	}
	for name, meanwhile := range map[string]func(context.Context, *Child[int]) error{
		"same wait": func(_ context.Context, c *Child[int]) error { return errorOf(c.Wait()) },
		"sleep":     func(ctx context.Context, _ *Child[int]) error { return Sleep(ctx, "nap", time.Hour) },
		"error":     func(context.Context, *Child[int]) error { return errors.New("gives up") },
	} {
		withRig(t, slow, func(t *testing.T, r *localRig) {
			r.launch(func(ctx context.Context) (int, error) {
				c := r.step.Start(ctx, "x", 1)
				go c.Wait()
				time.Sleep(time.Millisecond)
				return 0, meanwhile(ctx, c)
			})
			require.EqualValues(t, offer.Finished, r.nextStep().State, name)
			r.worker.running.Wait()
			require.EqualValues(t, 1, r.runs.Load(), name)
		})
	}
}

func TestLocal_StepThatIgnoresItsTimeoutEndsTheWorker(t *testing.T) {
	hang := func(context.Context, int) (int, error) {
		time.Sleep(time.Minute)
		return 0, nil
	}
	withRig(t, hang, func(t *testing.T, r *localRig) {
		r.options.Timeout = time.Hour
		r.step = r.step.With(Options{Warm: true, Local: true, Timeout: time.Second})
		began := time.Now()
		r.launch(r.oneStep)
		require.EqualValues(t, offer.ReasonMaxCompletionTimeReached, r.nextStep().Reason)
		require.Equal(t, time.Second+offer.DefaultKillGrace, time.Since(began))
		require.Equal(t, []string{"x"}, r.suspendedFor())
		require.False(t, r.stopped.Load())
		time.Sleep(time.Minute)
		require.True(t, r.stopped.Load())
	})
}

func TestLocal_RefusedCombinations(t *testing.T) {
	f := Func("step", identity[int]).With(localOptions)
	for want, g := range map[string]*Function[int, int]{
		"Warm":   f.With(Options{Local: true}),
		"Lease":  f.With(Options{Local: true, Lease: time.Minute}),
		"Losses": f.With(Options{Warm: true, Local: true, Retry: &launcher.Retry{Losses: core.Never}}),
	} {
		_, err := g.Task("a", 1)
		require.ErrorContains(t, err, want)
		require.True(t, strings.Contains(err.Error(), "Local"), err)
	}
}
