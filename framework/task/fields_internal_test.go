package task

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/savedcall"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/internal/base/envelope"
	"github.com/meros-project/meros/offer"
)

type payment struct {
	User  string
	Total int
}

// withCents is a payment from before its field was renamed.
const withCents = `{"User":"ann","Cents":5}`

var (
	quoteStep  = Func("quote", func(context.Context, int) (payment, error) { return payment{}, nil })
	refundStep = Func("refund", identity[payment])
)

func TestFields_DeclinesWhatItWouldDrop(t *testing.T) {
	stored := envelope.Attempt{Job: "w", Workflow: true, Round: 1, Input: []byte("1")}
	withInput, withCheckpoint, withStep, withDependency := stored, stored, stored, stored
	withInput.Input, withInput.RawInput = []byte(withCents), true // only the first round's is raw
	withCheckpoint.Checkpoint = []byte(withCents)
	withStep.Children = []envelope.Outcome{{Key: "q", Digest: envelope.Digest("quote", []byte("1")), Data: []byte(withCents)}}
	withDependency.After = []envelope.Outcome{{Key: "q", Data: []byte(withCents)}}

	ignoring := func(read func(context.Context) error) AnyFunction {
		return workflowOf(func(ctx context.Context) error {
			_ = read(ctx)
			return nil
		})
	}
	for value, c := range map[string]struct {
		f     AnyFunction
		given envelope.Attempt
	}{
		"its input":              {Workflow("w", identity[payment]), withInput},
		"its checkpoint":         {ignoring(func(ctx context.Context) error { return errorOf(LoadCheckpoint(ctx, new(payment))) }), withCheckpoint},
		`the result of "w:@1:q"`: {ignoring(func(ctx context.Context) error { return errorOf(quoteStep.Start(ctx, "q", 1).Wait()) }), withStep},
		`the result of "q"`:      {ignoring(func(ctx context.Context) error { return errorOf(quoteStep.ResultOf(ctx, "q")) }), withDependency},
	} {
		require.Nil(t, attemptAs(t, "new", c.f, c.given), "an earlier release has stored %s", value)

		c.given.ChecksFields = true
		c.given.Waived.Fields = []string{"Lang"}
		r := attemptAs(t, "new", c.f, c.given)
		require.Equal(t, "Cents", r.DeclinedField(), value)
		assert.Equal(t, value+` has the field "Cents", which this build lacks`, r.Text)

		c.given.Waived = *r.Difference
		assert.Nil(t, attemptAs(t, "new", c.f, c.given), "skipped in %s", value)
	}
}

func TestFields_ADeclinedCheckpointStays(t *testing.T) {
	careless := Func("w", func(ctx context.Context, _ int) (int, error) {
		var p payment
		_, _ = LoadCheckpoint(ctx, &p)
		return 0, SaveCheckpoint(ctx, p)
	})
	j := &inlineJob{inline: new(Inline), record: new(InlineCall), ended: make(chan offer.Status, 1),
		given: envelope.Attempt{Job: "w", ChecksFields: true, Checkpoint: []byte(withCents)}}
	j.inline.define(careless.def)
	st := j.attempt(t.Context(), launcher.Task{Task: offer.Task{Name: "w", Data: []byte("1")}})
	require.Equal(t, "Cents", envelope.ParseReport(st.Data).DeclinedField())
	require.Equal(t, withCents, string(j.given.Checkpoint))
}

func TestFields_ACallerRefusesOnlyAReplacedField(t *testing.T) {
	for result, want := range map[string]error{
		withCents:                            ErrBadResult,
		`{"User":"ann","Cents":0}`:           nil,
		`{"User":"ann"}`:                     nil,
		`{"User":"ann","Total":5,"Cents":5}`: nil,
	} {
		_, err := quoteStep.Result(launcher.Result{ID: "q", Done: true, State: offer.Finished, Data: []byte(result)})
		assert.ErrorIs(t, err, want, result)

		given := envelope.Attempt{Job: "w", ChecksFields: true, After: []envelope.Outcome{{Key: "q", Data: []byte(result)}}}
		require.Nil(t, attemptAs(t, "new", Func("w", func(ctx context.Context, _ int) (int, error) {
			assert.ErrorIs(t, errorOf(quoteStep.ResultOf(ctx, "q")), want, result)
			return 0, nil
		}), given))
	}
}

func TestFields_AReplayReportsThem(t *testing.T) {
	order := Workflow("w", func(ctx context.Context, in payment) (payment, error) {
		if err := refundStep.OnFailure(ctx, "undo", in); err != nil {
			return in, err
		}
		return quoteStep.Start(ctx, "q", 1).Wait()
	})
	for value, change := range map[string]func(*savedcall.Call){
		"its input":                              func(c *savedcall.Call) { c.Input = withCents },
		`the result of "w:q"`:                    func(c *savedcall.Call) { c.Steps[0].Outcome.Data = []byte(withCents) },
		`the input of the clean-up "w:undo~clea`: func(c *savedcall.Call) { c.Cleanups[0].Input = withCents },
	} {
		call := savedcall.Call{ID: "w", Function: "w", Input: "{}",
			Cleanups: []savedcall.Call{{ID: "undo", Function: "refund", Input: "{}"}},
			Steps:    []savedcall.Call{{ID: "w:q", Function: "quote", Input: "1", Outcome: envelope.Outcome{Key: "q", Data: []byte("{}")}}}}
		change(&call)
		replay := func() error {
			return errorOf(order.RunInline(t.Context(), &Inline{History: call.Encode()}, "", payment{}))
		}
		require.NoError(t, replay(), "an earlier release has stored %s", value)

		call.ChecksFields = true
		err := replay()
		require.ErrorIs(t, err, ErrHistoryMismatch, value)
		assert.ErrorContains(t, err, value)
		assert.ErrorContains(t, err, `has the field "Cents"`)

		call.SkippedFields = []string{"Cents"}
		assert.NoError(t, replay(), "skipped in %s", value)
	}
}

func TestFields_RawInputMayHaveMore(t *testing.T) {
	type approval struct {
		Amount int `json:"amount"`
		Count  int `json:"count"`
		IP     string
	}
	given := &envelope.Attempt{ChecksFields: true, RawInput: true}
	lacked, err := readInput(given, []byte(`{"amount":5,"id":"a","account":"b"}`), new(approval))
	require.NoError(t, err)
	require.Empty(t, lacked)

	_, err = readInput(given, []byte(`{"amont":5}`), new(approval))
	require.ErrorContains(t, err, `"amont", and lacks "amount"`)
}
