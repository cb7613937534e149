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

func TestResume_BundledFrameworksOfRelease13CountAsAnnounced(t *testing.T) {
	const own = offer.PartitionAware | offer.KillingState
	for _, c := range []struct {
		release    uint32
		can        offer.Capabilities
		unreported bool
	}{{0, own | offer.GPUResources, false}, {0, own, true}, {message.Release, own | offer.GPUResources, true}} {
		w := newWorld(t, Config{})
		w.play("c11 subscribe web timeout=1h", "save", "restore hold", "c11 subscribe web timeout=1h id=f-1", "c12 subscribe web timeout=1h id=f-1")
		info := w.framework("web", map[string]string{"id": "f-1", "timeout": "1h"})
		info.Capabilities = c.can
		w.step(Received{Conn: 13, Message: &message.Subscribe{Nonce: offer.UUID{9}, Framework: info, Release: c.release}})
		w.play("idle 1s")

		require.Equal(t, c.unreported, w.core.HoldReport().Frameworks[0].Unreported, "%+v", c)
	}
}
