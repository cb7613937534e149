package mastercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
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
	for _, c := range []struct {
		release     uint32
		name, label string
		lists       bool
		unreported  bool
	}{
		{name: "marathon"},
		{name: "chronos"},
		{name: "jobs", label: "meros.jobs-api"},
		{name: "caches", label: frameworknames.KindLabel},
		{name: "renamed", lists: true},
		{name: "bills", unreported: true},
		{name: "marathon", release: message.Release, unreported: true},
	} {
		w := newWorld(t, Config{})
		w.play("c11 subscribe "+c.name+" timeout=1h", "save", "restore hold", "idle 20s", "c12 subscribe "+c.name+" timeout=1h id=f-1")
		info := w.framework(c.name, map[string]string{"id": "f-1", "timeout": "1h"})
		info.Capabilities |= offer.GPUResources // a user's scheduler may have it too
		if c.label != "" {
			info.Labels = []resource.Label{{Key: c.label, Value: "v1"}}
		}
		w.step(Received{Conn: 13, Message: &message.Subscribe{Nonce: offer.UUID{9}, Framework: info, Release: c.release}})
		w.play("idle 1s")
		if c.lists {
			w.step(Received{Conn: 13, Message: &message.Problems{Problems: []offer.Problem{{Code: resumeStartsCode}}}})
		}

		report := w.core.HoldReport()
		require.Equal(t, c.unreported, report.Frameworks[0].Unreported, "%+v", c)
		require.True(t, report.Settling, "its list may be on its way: %+v", c)
	}
}
