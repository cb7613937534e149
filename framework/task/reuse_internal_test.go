package task

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/savedcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
)

func twice(body func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := body(ctx); err != nil {
			return err
		}
		return body(ctx)
	}
}

func funcOf(body func(context.Context) error) *Function[int, int] {
	return Func("w", func(ctx context.Context, _ int) (int, error) { return 0, body(ctx) })
}

func payOnce(ctx context.Context) error { return errorOf(payStep.Start(ctx, "pay", 1).Wait()) }

func TestReuse_FailsAFunctionAndParksAWorkflow(t *testing.T) {
	declined := Func("declined", func(context.Context, int) (int, error) { return 0, Permanent(errors.New("no")) })
	for want, body := range map[string]func(context.Context) error{
		`step "pay"`: payOnce,
		`step "fails"`: func(ctx context.Context) error {
			_, _ = declined.Start(ctx, "fails", 1).Wait()
			return nil
		},
		`wait "nap"`:  func(ctx context.Context) error { return Sleep(ctx, "nap", time.Hour) },
		`wait "boss"`: func(ctx context.Context) error { return errorOf(WaitSignal[bool](ctx, "boss", "ok", 0)) },
		`wait "race"`: func(ctx context.Context) error {
			unusedID := fmt.Sprint("pay-", len(attemptOf(ctx).ensureFamily().started))
			return errorOf(WaitAny(ctx, "race", payStep.Start(ctx, unusedID, 1)))
		},
	} {
		approved := func() *Inline {
			return &Inline{Signals: map[string][]job.Signal{"w": {{Name: "ok", Payload: []byte("true")}}}}
		}
		_, err := funcOf(twice(body)).RunInline(t.Context(), approved(), "w", 0)
		assert.ErrorContains(t, err, want)
		assert.ErrorContains(t, err, "an ID of its own")

		_, err = workflowOf(twice(body)).RunInline(t.Context(), approved(), "w", 0)
		assert.ErrorContains(t, err, "would be parked")
		assert.ErrorContains(t, err, want)
	}

	ignoresIt := func(ctx context.Context) error {
		_ = twice(payOnce)(ctx)
		return nil
	}
	_, err := funcOf(ignoresIt).RunInline(t.Context(), nil, "w", 0)
	assert.ErrorContains(t, err, `step "pay"`)

	var seen error
	_, _ = funcOf(func(ctx context.Context) error {
		seen = twice(payOnce)(ctx)
		return seen
	}).RunInline(t.Context(), nil, "w", 0)
	assert.ErrorIs(t, seen, launcher.ErrIDReused)
}

func buyThree(ctx context.Context) error {
	var bought []*Child[int]
	for range 3 {
		bought = append(bought, payStep.Start(ctx, "pay", 1))
	}
	return errorOf(WaitAll(bought...))
}

// Three purchases must not be reported when one was made.
func TestReuse_OfAStepBeforeItsWait(t *testing.T) {
	const want = `the step "pay" is started twice`
	run := new(Inline)
	_, err := funcOf(buyThree).RunInline(t.Context(), run, "w", 0)
	assert.ErrorContains(t, err, want)
	assert.NotContains(t, run.Calls, "w:pay")

	for name, body := range map[string]func(context.Context) error{
		"together": buyThree,
		"never awaited": twice(func(ctx context.Context) error {
			payStep.Start(ctx, "pay", 1)
			return nil
		}),
		"once it is stored": func(ctx context.Context) error {
			payStep.Start(ctx, "pay", 1)
			if err := Sleep(ctx, "nap", time.Hour); err != nil {
				return err
			}
			return payOnce(ctx)
		},
	} {
		_, err = workflowOf(body).RunInline(t.Context(), nil, "w", 0)
		assert.ErrorContains(t, err, "would be parked", name)
		assert.ErrorContains(t, err, want, name)
	}
}

func TestReuse_ASecondStartStaysInCallsOfRelease14(t *testing.T) {
	for name, given := range map[string]envelope.Attempt{
		"first round": {Workflow: true, UniqueIDs: true},
		"later round": {Workflow: true, UniqueIDs: true, Round: 1, Input: []byte("1"), ChecksFields: true, CarriedOver: true},
	} {
		children, err := attemptAs(t, "new", workflowOf(buyThree), given).Children()
		require.NoError(t, err, name)
		require.Len(t, children, 1, name)
	}
}

func TestReuse_OfACleanup(t *testing.T) {
	ignoresIt := twice(func(ctx context.Context) error {
		_ = payStep.OnFailure(ctx, "undo", 1)
		return nil
	})
	_, err := funcOf(ignoresIt).RunInline(t.Context(), nil, "w", 0)
	assert.ErrorContains(t, err, `clean-up "undo" is stored already`)

	_, err = workflowOf(ignoresIt).RunInline(t.Context(), nil, "w", 0)
	assert.ErrorContains(t, err, "would be parked")
	assert.ErrorContains(t, err, `clean-up "undo" is stored already`)

	earlier := envelope.Attempt{Workflow: true, Cleanups: []string{"undo"}}
	assert.Nil(t, attemptAs(t, "new", workflowOf(ignoresIt), earlier), "an earlier release's call keeps its rule")
}

func TestReuse_AllowsHandlesAndSeparateNames(t *testing.T) {
	_, err := workflowOf(func(ctx context.Context) error {
		if err := payStep.OnFailure(ctx, "x", 1); err != nil {
			return err
		}
		child := payStep.Start(ctx, "x", 1)
		for i := range 2 {
			if _, err := WaitAll(child, child); err != nil {
				return err
			}
			if _, err := WaitAny(ctx, fmt.Sprint("race-", i), child); err != nil {
				return err
			}
			child.Cancel()
		}
		return Sleep(ctx, "x", time.Hour)
	}).RunInline(t.Context(), nil, "w", 0)
	require.NoError(t, err)
}

// Each round may use the IDs of the last one, and keeps its call's rule.
func TestReuse_InALaterRound(t *testing.T) {
	rounds := Workflow("w", func(ctx context.Context, round int) (int, error) {
		if round == 2 {
			return 0, twice(payOnce)(ctx)
		}
		if err := payOnce(ctx); err != nil {
			return 0, err
		}
		return 0, Continue(ctx, round+1)
	})
	_, err := rounds.RunInline(t.Context(), nil, "w", 0)
	require.ErrorContains(t, err, `step "pay" has ended`)

	earlier := savedcall.Call{ID: "w", Function: "w", Input: "0", Round: 1, RoundInput: "1"}
	_, err = rounds.RunInline(t.Context(), &Inline{History: earlier.Encode()}, "", 0)
	require.NoError(t, err)
}

func TestReuse_KeepsTheRuleOfAnEarlierHistory(t *testing.T) {
	given := marked()
	require.Nil(t, attemptAs(t, "new", workflowOf(twice(payAndNap)), given))

	r := attemptAs(t, "new", workflowOf(func(ctx context.Context) error {
		return errors.Join(payAndNap(ctx), Sleep(ctx, "added", time.Hour))
	}), given)
	require.Equal(t, "added", r.Wait.ID)
	require.False(t, r.UniqueIDs)

	given.UniqueIDs = true
	r = attemptAs(t, "new", workflowOf(twice(payAndNap)), given)
	require.NotNil(t, r)
	require.Equal(t, envelope.FaultChanged, r.Fault)
	require.Nil(t, r.Difference, "no skip brings the repeat back")
}

func TestReuse_InAVersionedCall(t *testing.T) {
	_, err := workflowOf(twice(payOnce)).WithVersion(1).RunInline(t.Context(), nil, "w", 0)
	require.ErrorContains(t, err, `step "pay" has ended`)
}

func TestReuse_OfALocalStep(t *testing.T) {
	withRig(t, identity[int], func(t *testing.T, r *localRig) {
		r.launch(func(ctx context.Context) (int, error) {
			return 0, twice(func(ctx context.Context) error { return errorOf(r.oneStep(ctx)) })(ctx)
		})
		assert.True(t, r.nextStep().UniqueIDs)
		r.answer(storedStep("x", "1", "1"), r.given.Permit)

		report := envelope.ParseReport((<-r.statuses).Data)
		require.NotNil(t, report)
		require.Equal(t, envelope.FaultChanged, report.Fault)
	})
}

// Users keep the files of histories.
func TestReuse_OpensSavedHistory(t *testing.T) {
	const history = `{"meros_history": 1, "id": "w", "function": "w", "input": "0", "unique_ids": true, "answers": [{"id": "nap"}]}`
	naps := workflowOf(twice(func(ctx context.Context) error { return Sleep(ctx, "nap", time.Hour) }))
	_, err := naps.RunInline(t.Context(), &Inline{History: []byte(history)}, "", 0)
	require.ErrorContains(t, err, `wait "nap" has ended`)
}
