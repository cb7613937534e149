package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestResume_NeedsConfirmationForAFrameworkThatHasNotAnnounced(t *testing.T) {
	const refused = "answer CONDITION_FAILED"
	w := newWorld(t, Config{})
	w.play("c11 subscribe bills timeout=1h", "c12 subscribe web timeout=1h", "save", "restore hold", "idle 20s",
		"c12 subscribe web timeout=1h id=f-2", "c12 announce")
	require.Contains(t, w.line("operate resume"), refused, "f-1 is away")

	w.play("c11 subscribe bills timeout=1h id=f-1")
	require.True(t, w.core.HoldReport().Settling, "it may be reading its store")
	w.play("idle 11s")
	require.Contains(t, w.line("operate resume"), refused)
	require.False(t, w.core.HoldReport().Settling)
	require.True(t, w.core.HoldReport().Frameworks[0].Unreported)
	require.Contains(t, w.line("operate resume framework=f-2"), "answer done")

	w.play("c11 announce", "c13 subscribe bills timeout=1h id=f-1 instance=2", "idle 11s")
	require.Contains(t, w.line("operate resume"), refused, "another session has taken over")
	w.play("c13 announce")
	require.Contains(t, w.line("operate resume"), "answer done")
}

func TestResume_AListOfStartsCountsAsAnnounced(t *testing.T) {
	for _, lists := range []bool{false, true} {
		w := newWorld(t, Config{})
		w.play("c11 subscribe marathon timeout=1h", "save", "restore hold", "idle 20s", "c12 subscribe marathon timeout=1h id=f-1", "idle 1s")
		if lists {
			w.step(Received{Conn: 12, Message: &message.Problems{Problems: []offer.Problem{{Code: resumeStartsCode}}}})
		}

		report := w.core.HoldReport()
		require.Equal(t, !lists, report.Frameworks[0].Unreported)
		require.True(t, report.Settling, "its list may be on its way")
	}
}
