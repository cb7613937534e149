package queue

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// awaitSignal suspends the call a, and then sends it the signal that it waits for.
func (p *player) awaitSignal(n int) {
	p.act("a", fmt.Sprintf("suspend wait=w%d signal=op", n))
	p.run(fmt.Sprintf("send a signal=op id=%d payload=7 times=500", n))
}

func (p *player) awaitTimeout(n int) {
	p.act("a", fmt.Sprintf("suspend wait=w%d signal=never for=1s", n))
	p.run("pass for=1s")
}

// runningCall returns while the call a runs, whose input has this size.
func runningCall(t *testing.T, input int) *player {
	p := newPlayer(t)
	p.cfg.HotBytes = 1
	p.run("start\nsubmit a input=" + strings.Repeat("1", input))
	return p
}

func TestHistoryPatch_BytesForEachWaitStayLevel(t *testing.T) {
	for name, c := range map[string]struct {
		wait         func(*player, int)
		input, waits int
	}{
		"Signals":   {(*player).awaitSignal, 1, 9},
		"ColdInput": {(*player).awaitSignal, 4 * minCold, 9},
		"Timeouts":  {(*player).awaitTimeout, 1, 20},
	} {
		t.Run(name, func(t *testing.T) {
			bytesPerWait := func(waits int) float64 {
				p := runningCall(t, c.input)
				before := p.written
				for n := range waits {
					c.wait(p, n)
				}
				return float64(p.written-before) / float64(waits)
			}
			few, many := bytesPerWait(c.waits), bytesPerWait(10*c.waits)
			t.Logf("%.0f and %.0f bytes", few, many)
			require.LessOrEqual(t, many/few, 2.5)
		})
	}
}

// A launcher of any release finds the same record, whatever has happened to the history.
func TestHistoryPatch_StoresWhatWholeWritesWould(t *testing.T) {
	for name, event := range map[string]func(*player){
		"Takeover":  func(p *player) { p.run("takeover") },
		"FullStore": func(p *player) { p.run("store full\nsend a signal=other\nstore fast\npass for=1s") },
		"NewRound":  func(p *player) { p.act("a", "suspend workflow=1 next=1"); p.run("pass for=1s") },
		"DroppedTimeout": func(p *player) {
			p.awaitTimeout(99)
			p.act("a", "fail permanent=1")
			p.run("retry a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			play := func(noPatches bool) *player {
				p := runningCall(t, 4*minCold)
				p.noPatches = noPatches
				for n := range 20 {
					if n == 10 {
						event(p)
					}
					p.awaitSignal(n)
				}
				return p
			}
			whole, patched := play(true), play(false)
			require.Equal(t, whole.store, patched.store)
			require.Less(t, patched.written, whole.written/2)
		})
	}
}

func TestHistoryPatch_RefusalIsRareAndSparesPrefixes(t *testing.T) {
	const input = 200_000
	p := runningCall(t, input)
	p.noPatches = true
	p.awaitSignal(0)
	p.awaitSignal(1)
	require.Equal(t, 1, p.conflicts)

	refused := p.written
	for n := 2; n < 10; n++ {
		p.awaitSignal(n)
	}
	require.Equal(t, 1, p.conflicts)
	require.Less(t, p.written-refused, input)

	p.noPatches = false
	p.pass(noPatchesFor)
	p.awaitSignal(10)
	before := p.written
	p.awaitSignal(11)
	require.Less(t, p.written-before, p.q.jobs["a"].signalBytes())
}
