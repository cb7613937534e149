package master

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
)

// A manualTerm leaves the results of its entries to the test.
type manualTerm struct {
	election.Term
	done []func(uint64, any, error)
}

func (*manualTerm) Reign() uint64 { return 1 }

func (m *manualTerm) Propose(_ []byte, done func(uint64, any, error)) { m.done = append(m.done, done) }

func TestPartsOfACommitAreProposedTogether(t *testing.T) {
	first, second := registry.Result{Store: &registry.StoreResult{}}, registry.Result{}
	for failure, want := range map[error]mastercore.Event{
		nil:                 mastercore.Committed{Token: 2, Results: []registry.Result{first, second}},
		election.ErrDeposed: mastercore.NotCommitted{Token: 2, Unknown: true},
	} {
		term := new(manualTerm)
		var answers []mastercore.Event
		p := &proposer{
			term:   term,
			answer: func(events ...mastercore.Event) { answers = append(answers, events...) },
			encode: func(registry.Entry) ([]byte, error) { return []byte("entry"), nil },
			took:   func(time.Duration, error) {},
		}
		other := []registry.Command{{Op: &registry.ReadStore{}}}
		parts := []registry.Command{{Op: &registry.CommitStore{}}, {Op: &registry.CommitStore{Part: 1}}}
		p.add([]mastercore.Propose{{Token: 1, Commands: other}, {Token: 2, Commands: parts}, {Token: 3, Commands: other}})
		p.flush()
		require.Len(t, term.done, 1)
		term.done[0](1, make([]registry.Result, 1), nil)

		p.flush()
		require.Len(t, term.done, 3)
		term.done[2](3, []registry.Result{second}, nil)
		require.False(t, p.ready(), "a later write passes a part")
		term.done[1](2, []registry.Result{first}, failure)
		require.Equal(t, []mastercore.Event{want}, answers[1:])
		require.True(t, p.ready())
	}
}
