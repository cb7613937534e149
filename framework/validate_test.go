package framework_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// acceptOne accepts an offer in a new session, whose calls go nowhere. The logger may be nil.
func acceptOne(t *testing.T, log *slog.Logger, op offer.Operation) error {
	d, err := driven.New(t.Context(), framework.Config{Name: "test", Logger: log}, statusSink{})
	require.NoError(t, err)
	d.Bind(func(message.Message) {})
	return d.Session().Accept([]offer.OfferID{"o"}, []offer.Operation{op})
}

func TestWhatIsWrongWithATaskIsSaidBeforeItIsSent(t *testing.T) {
	task := func(change func(*offer.Task)) offer.Task {
		t := offer.Task{ID: "t", Resources: resource.Must("cpus:1"), Command: &offer.Command{Value: "true"}}
		change(&t)
		return t
	}
	shares := task(func(t *offer.Task) { t.ShareCgroups = true })
	named := task(func(t *offer.Task) { t.Hostname = "a_b" })
	custom := offer.LaunchGroup(shares)
	custom.Executor = &offer.Executor{ID: "x", Command: &offer.Command{Value: "true"}}
	for want, op := range map[string]offer.Operation{
		"shareCgroups: is set, but the task cannot share (allowed: for members of a group under the built-in executor)": offer.Launch(shares),
		`hostname: "a_b": the label "a_b" (allowed: 1 to 63 letters, digits and inner dashes)`:                          offer.Launch(named),
	} {
		err := acceptOne(t, nil, op)
		require.EqualError(t, err, offer.Refuse(offer.ReasonInvalidField, "accept: operations[0].tasks[0]."+want).Error())
	}
	require.ErrorContains(t, acceptOne(t, nil, custom), "accept: operations[0].tasks[0].shareCgroups")
	op := offer.LaunchGroup(shares)
	require.NoError(t, acceptOne(t, nil, op))
	op.Executor = &offer.Executor{ID: "pod", Default: true}
	require.NoError(t, acceptOne(t, nil, op))
}

func TestCheckUnits_CountsTheMemoryThatCallsShare(t *testing.T) {
	for concurrency, warns := range map[string]bool{"": true, "2": true, "1000": false} {
		task := offer.Task{ID: "t", Function: "f", Resources: resource.Must("mem:0.128")}
		if concurrency != "" {
			task.Function = ""
			task.Executor = &offer.Executor{ID: "e", Function: "f", Labels: []resource.Label{{Key: message.ConcurrencyLabel, Value: concurrency}}}
		}
		var logged strings.Builder
		require.NoError(t, acceptOne(t, slog.New(slog.NewTextHandler(&logged, nil)), offer.Launch(task)))
		require.Equal(t, warns, strings.Contains(logged.String(), "mem of Task.Resources"), concurrency)
	}
}
