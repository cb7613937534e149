package master

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/mastercore"
)

type firstTerm struct{ election.Term }

func (firstTerm) Reign() uint64 { return 1 }

// An explanation may take as long as hundreds of events.
func TestQuestionsDoNotHoldUpEvents(t *testing.T) {
	m, err := New(Config{Election: election.Standalone(), Listen: "127.0.0.1:0"})
	require.NoError(t, err)
	ep := newEpoch(m, firstTerm{})
	now := time.Now()
	ep.clock = func() time.Time { now = now.Add(time.Millisecond); return now }
	for range maxExplainRequests {
		require.True(t, ep.queueExplainRequest(&explainRequest{ctx: t.Context(), framework: "f-1", answer: make(chan explainResult, 1)}))
	}
	for range maxExplainRequests { // events that came together
		steppable{ep}.Step(now, mastercore.Tick{}, nil)
	}
	require.Len(t, ep.explainRequests, maxExplainRequests)
	require.False(t, steppable{ep}.Deadline().IsZero(), "it would never wake")
	ep.betweenBatches()
	ep.betweenBatches()
	require.Len(t, ep.explainRequests, maxExplainRequests-1)
	require.Equal(t, ep.nextExplainAt, steppable{ep}.Deadline())
	now = ep.nextExplainAt
	ep.betweenBatches()
	require.Len(t, ep.explainRequests, maxExplainRequests-2)
}

func TestAMasterOnEveryAddressMustSayWhereItIs(t *testing.T) {
	m, err := New(Config{Election: election.Standalone(), Listen: ":0", Insecure: true})
	require.NoError(t, err)
	require.ErrorContains(t, m.Run(t.Context()), `Config.Advertise ""`)
}
