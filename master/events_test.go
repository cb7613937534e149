package master

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/mastercore"
)

func TestEventLogKeepsTheNewestInOrder(t *testing.T) {
	t.Parallel()
	for _, added := range []int{0, 1, maxEvents, maxEvents + 1, 2*maxEvents + 7} {
		var log eventLog
		for i := range added {
			log.add(mastercore.Note{Text: strconv.Itoa(i + 1)})
		}
		events := log.list()
		require.Len(t, events, min(added, maxEvents))
		for i, e := range events {
			want := added - len(events) + i + 1
			require.Equal(t, strconv.Itoa(want), e.Text)
			require.EqualValues(t, want, e.Seq)
		}
	}
}
