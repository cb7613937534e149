package queue

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// Old and new masters end up with the same records, but new ones get each input only once.
func TestRecordChange_AnInputTravelsOnce(t *testing.T) {
	input := strings.Repeat("x", 4000)
	run := func(oldStore bool) *world {
		w := newWorld(t)
		w.oldStore = oldStore
		w.lead()
		w.runUnread("a", input, offer.Finished)
		w.runUnread("b", input, offer.Failed)
		require.Zero(t, w.q.open)
		return w
	}
	old, current := run(true), run(false)
	require.Equal(t, old.store, current.store)
	require.Equal(t, 6, old.written/len(input))
	require.Equal(t, 2, current.written/len(input))
}
