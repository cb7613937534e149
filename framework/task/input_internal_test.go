package task

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/savedcall"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/internal/base/envelope"
)

type invoice struct {
	User  string
	cents int
}

var billStep = Func("bill", identity[invoice])

func TestInput_OfANewCallMustSurvive(t *testing.T) {
	for field, in := range map[string]invoice{".cents": {User: "ann", cents: 5}, ".User": {User: "a\xff"}} {
		_, err := billStep.Task("a", in)
		assert.ErrorIs(t, err, ErrBadInput)
		assert.ErrorContains(t, err, field)

		_, err = billStep.RunInline(t.Context(), nil, "a", in)
		assert.ErrorContains(t, err, field)

		for _, body := range []func(context.Context) error{
			func(ctx context.Context) error { return errorOf(billStep.Start(ctx, "bill", in).Wait()) },
			func(ctx context.Context) error { return billStep.OnFailure(ctx, "bill", in) },
		} {
			_, err = workflowOf(body).RunInline(t.Context(), nil, "w", 0)
			assert.ErrorContains(t, err, "would be parked")
			assert.ErrorContains(t, err, field)
		}
	}
}

func TestInput_OtherValuesMayLoseFields(t *testing.T) {
	lossy := invoice{User: "ann", cents: 5}
	given := envelope.Attempt{Job: "w", Workflow: true, UniqueIDs: true, Cleanups: []string{"bill"},
		Children: []envelope.Outcome{{Key: "bill", Digest: envelope.Digest("bill", []byte(`{"User":"ann"}`)), Data: []byte("{}")}}}
	require.Nil(t, attemptAs(t, "new", workflowOf(func(ctx context.Context) error {
		require.NoError(t, billStep.OnFailure(ctx, "bill", lossy))
		return errorOf(billStep.Start(ctx, "bill", lossy).Wait())
	}), given))

	_, err := Workflow("w", func(ctx context.Context, in invoice) (invoice, error) {
		if in.User == "" {
			return lossy, Continue(ctx, lossy)
		}
		return lossy, SaveCheckpoint(ctx, lossy)
	}).RunInline(t.Context(), nil, "w", invoice{})
	require.NoError(t, err)
}

func TestInput_Misspelled(t *testing.T) {
	const misspelled, want = `{"usr":"ann"}`, `"usr"`
	_, err := billStep.def.run(t.Context(), []byte(misspelled))
	require.ErrorContains(t, err, want)
	require.Equal(t, envelope.BadInput, reportOf(err).Kind)

	call := savedcall.Call{ID: "w", Function: "w", Input: misspelled}
	_, err = Workflow("w", identity[invoice]).RunInline(t.Context(), &Inline{History: call.Encode()}, "", invoice{})
	require.ErrorIs(t, err, ErrHistoryMismatch, "it would be parked")
	require.ErrorContains(t, err, want)
}

func TestInput_MisspelledSignal(t *testing.T) {
	approve := workflowOf(func(ctx context.Context) error {
		return errorOf(WaitSignal[struct{ Approved bool }](ctx, "boss", "ok", 0))
	})
	send := func(payload string, history []byte) error {
		run := &Inline{History: history, Signals: map[string][]job.Signal{"w": {{Name: "ok", Payload: []byte(payload)}}}}
		return errorOf(approve.RunInline(t.Context(), run, "w", 0))
	}
	const misspelled = `{"aproved":true}`
	err := send(misspelled, nil)
	assert.ErrorContains(t, err, "would be parked")
	assert.ErrorContains(t, err, `"aproved"`)

	for _, payload := range []string{``, `{}`, `{"approved":true,"approver":"ann"}`, `{"comment":"no"}`} {
		assert.NoError(t, send(payload, nil), payload)
	}

	earlier := savedcall.Call{ID: "w", Function: "w", Input: "0", Round: 1, RoundInput: "0"}
	assert.NoError(t, send(misspelled, earlier.Encode()), "an earlier release's call keeps its rule")
}
