package framework_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/sim/driven"
	"github.com/meros-project/meros/offer"
)

type statusSink struct{ framework.Scheduler }

func (statusSink) Status(context.Context, *framework.Session, offer.Status) error { return nil }

func TestLaunchWatch_ListsOnlyLaunchesThatKeepFailing(t *testing.T) {
	d, err := driven.New(t.Context(), framework.Config{Name: "test"}, statusSink{})
	require.NoError(t, err)
	var listed []offer.Problem
	var lastTimer func() error
	now := time.Unix(1e9, 0)
	d.Bind(func(m message.Message) { listed = m.(*message.Problems).Problems })
	d.BindClock(func() time.Time { return now }, func(_ time.Duration, do func() error) { lastTimer = do })
	deliver := func(n int, st offer.Status) {
		for range n {
			_, _, err := d.Handle(&message.Update{Status: &st})
			require.NoError(t, err)
		}
	}
	const failingRounds, roundGap = 4, 3 * time.Second
	rounds := func(dropped, arrived int) {
		for range failingRounds {
			now = now.Add(roundGap)
			deliver(dropped, offer.Status{State: offer.Dropped, Message: "no route"})
			deliver(arrived, offer.Status{State: offer.Running, UUID: offer.UUID{1}})
		}
	}

	rounds(100, 100)
	require.Empty(t, listed, "each launch arrived at its second try")
	rounds(100, 1)
	require.Len(t, listed, 1)
	require.Contains(t, listed[0].Message, "no route")
	rounds(0, 100)
	require.Empty(t, listed)

	rounds(1, 0)
	require.Len(t, listed, 1)
	require.NoError(t, lastTimer())
	require.Empty(t, listed, "the framework has stopped launching")
}
