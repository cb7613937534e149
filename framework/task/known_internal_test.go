package task

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/envelope"
)

// unread returns signals of the name op, whose IDs and payloads count from 1.
func unread(n int) *envelope.Known {
	known := new(envelope.Known)
	for i := 1; i <= n; i++ {
		id := strconv.Itoa(i)
		known.Signals = append(known.Signals, envelope.Unread{Name: "op", Place: i, Signal: envelope.Signal{ID: id, Payload: []byte(id)}})
	}
	return known
}

// withUnread is marked, with signals that have come since.
func withUnread(n int) envelope.Attempt {
	given := marked()
	given.Known, given.UniqueIDs = unread(n), true
	return given
}

func readOp(ctx context.Context, id string) error { return errorOf(WaitSignal[int](ctx, id, "op", 0)) }

func afterNap(body func(context.Context) error) *Function[int, int] {
	return workflowOf(func(ctx context.Context) error {
		if err := payAndNap(ctx); err != nil {
			return err
		}
		return body(ctx)
	})
}

func TestKnown_OneAttemptReadsAllSignals(t *testing.T) {
	var got []int
	r := attemptAs(t, "old", afterNap(func(ctx context.Context) error {
		for i := 0; ; i++ {
			s, err := WaitSignal[int](ctx, fmt.Sprint("w", i), "op", time.Hour)
			if err != nil {
				return err
			}
			got = append(got, s.Payload)
		}
	}), withUnread(3))

	require.Equal(t, []int{1, 2, 3}, got)
	require.Equal(t, 1, r.Taken.After)
	require.Equal(t, envelope.TakenAnswer{ID: "w2", Signal: "op", Received: "3"}, r.Taken.Answers[2])
	require.Equal(t, "w3", r.Open().Wait.ID)
}

// A launcher of release 14 sees only the outside of a report.
func TestKnown_NothingIsStoredWithoutTheAnswers(t *testing.T) {
	for name, goOn := range map[string]func(context.Context) error{
		"Step":     func(ctx context.Context) error { return errorOf(payStep.Start(ctx, "next", 1).Wait()) },
		"Wait":     func(ctx context.Context) error { return Sleep(ctx, "next", time.Hour) },
		"Cleanup":  func(ctx context.Context) error { return payStep.OnFailure(ctx, "undo", 1) },
		"Continue": func(ctx context.Context) error { return Continue(ctx, 2) },
		"Error":    func(context.Context) error { return errors.New("gives up") },
		"Panic":    func(context.Context) error { panic("a bug") },
	} {
		r := attemptAs(t, "old", afterNap(func(ctx context.Context) error {
			assert.NoError(t, errors.Join(readOp(ctx, "w"), SaveCheckpoint(ctx, 7)))
			return goOn(ctx)
		}), withUnread(1))

		suspended := r.Kind == envelope.Suspended
		require.False(t, r.GoesOn(), name)
		require.Nil(t, r.Progress, name)
		require.Equal(t, suspended, r.More, name)
		require.Equal(t, suspended, r.Open().GoesOn(), name)
		require.Equal(t, "7", string(r.Open().Progress.Checkpoint), name)
	}
}

func TestKnown_TakesNoSignalInDoubt(t *testing.T) {
	read := func(ctx context.Context) error { return readOp(ctx, "w") }
	plain, unversioned, full := withUnread(1), withUnread(1), withUnread(1)
	plain.Workflow = false
	unversioned.Children, unversioned.Answers = nil, nil
	for len(full.Answers) < MaxWaits {
		full.Waived.Waits.Add(len(full.Answers))
		full.Answers = append(full.Answers, envelope.Answer{ID: "old"})
	}
	for name, c := range map[string]struct {
		f     *Function[int, int]
		given envelope.Attempt
	}{
		"HistoryUnreached": {workflowOf(read), withUnread(1)},
		"VersionUnstored":  {workflowOf(read).WithVersion(1), unversioned},
		"TooManyWaits":     {afterNap(read), full},
		"Func":             {Func("w", func(ctx context.Context, _ int) (int, error) { return 0, errors.Join(payAndNap(ctx), read(ctx)) }), plain},
		"InvalidID":        {afterNap(func(ctx context.Context) error { return readOp(ctx, "a/b") }), withUnread(1)},
		"Suspended": {afterNap(func(ctx context.Context) error {
			return errors.Join(Sleep(ctx, "ignored", time.Hour), read(ctx))
		}), withUnread(1)},
		"CancelUnsent": {afterNap(func(ctx context.Context) error {
			payStep.Start(ctx, "loser", 1).Cancel()
			return read(ctx)
		}), withUnread(1)},
	} {
		r := attemptAs(t, "old", c.f, c.given)
		require.NotNil(t, r, name)
		require.Nil(t, r.Taken, name)
	}
}

func TestKnown_ReusedIDTakesNoSecondSignal(t *testing.T) {
	r := attemptAs(t, "old", afterNap(func(ctx context.Context) error {
		return errors.Join(readOp(ctx, "w"), readOp(ctx, "w"))
	}), withUnread(2))
	require.Equal(t, envelope.FaultChanged, r.Fault)
	require.Len(t, r.Taken.Answers, 1)
}

func TestKnown_UndecodableSignalParks(t *testing.T) {
	r := attemptAs(t, "old", afterNap(func(ctx context.Context) error {
		return errors.Join(readOp(ctx, "w"), errorOf(WaitSignal[string](ctx, "text", "op", 0)))
	}), withUnread(2))
	require.Equal(t, envelope.FaultSignal, r.Fault)
	require.Equal(t, envelope.ChildSet{0b100}, r.Difference.Waits)
}

func TestKnown_ReportStaysWithinItsLimit(t *testing.T) {
	given := withUnread(100)
	for i := range given.Known.Signals {
		given.Known.Signals[i].ID += strings.Repeat("<", 250) // JSON escapes it
	}
	r := attemptAs(t, "old", afterNap(func(ctx context.Context) error {
		var err error
		for i := 0; err == nil; i++ {
			err = readOp(ctx, fmt.Sprint("w", i))
		}
		return err
	}), given)
	require.LessOrEqual(t, len(r.Encode()), envelope.MaxReport)
	require.Equal(t, fmt.Sprint("w", len(r.Taken.Answers)), r.Open().Wait.ID)

	crowded := r.Taken.Enclose(envelope.Report{Kind: envelope.Suspended, Batch: make([]byte, envelope.MaxReport*2/3)})
	require.LessOrEqual(t, len(crowded.Encode()), envelope.MaxReport)
	require.Equal(t, r.Taken.Answers, crowded.Taken.Answers)
	require.True(t, crowded.Open().More)
}

func TestKnown_SuccessSendsItsAnswersFirst(t *testing.T) {
	withRig(t, identity[int], func(t *testing.T, r *localRig) {
		r.given.Known = unread(1)
		r.launch(func(ctx context.Context) (int, error) { return 0, readOp(ctx, "w") })
		progress := envelope.ParseReport((<-r.statuses).Data)
		require.Len(t, progress.Taken.Answers, 1)
		require.True(t, progress.Workflow, "or the slave would drop that of a process")
		require.Equal(t, "0", string((<-r.statuses).Data))
	})
}

func TestKnown_LocalStepWaitsUntilTheAnswersAreStored(t *testing.T) {
	step := func(context.Context, int) (int, error) {
		t.Error("the step has run")
		return 0, nil
	}
	withRig(t, step, func(t *testing.T, r *localRig) {
		r.given.Known = unread(1)
		r.launch(func(ctx context.Context) (int, error) {
			assert.NoError(t, readOp(ctx, "w"))
			return r.oneStep(ctx)
		})
		report := envelope.ParseReport((<-r.statuses).Data).Open()
		require.True(t, report.More)
		require.False(t, report.GoesOn(), "the next attempt runs the step itself")
	})
}
