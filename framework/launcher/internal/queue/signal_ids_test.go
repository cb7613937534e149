package queue

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/job"
)

var writeBlockFixture = flag.String("write-block-fixture", "", "write the records of TestSignalIDs_OpensFixture to this new file")

// readSignals has the running workflow a read the signals from first to before end, and continue. It
// puts them straight into the round, which saves an attempt for each.
func (p *player) readSignals(first, end int) {
	f := p.q.jobs["a"].editFlow()
	for id := first; id < end; id++ {
		f.Signals = append(f.Signals, signalOf(&job.Signal{Name: "op", ID: fmt.Sprint(id)}))
		read := answer{Received: len(f.Signals)}
		read.ID = fmt.Sprint("w", id)
		f.Answers = append(f.Answers, read)
	}
	p.act("a", "suspend next=1")
	p.run("pass for=1s")
}

// knowsSignal asks without adding the signal.
func (p *player) knowsSignal(id int) bool {
	known, _ := p.q.jobs["a"].findSignal(&signal{Name: "op", ID: fmt.Sprint(id)})
	return known
}

func (p *player) storedSignalBlocks() (n int) {
	for key := range p.store {
		if strings.HasPrefix(key, "launcher/signals/") {
			n++
		}
	}
	return n
}

func TestSignalIDs_TheLast10000AreKnown(t *testing.T) {
	const total, perRound = 10_360, 70
	p := runningWorkflow(t)
	var early, late int
	for first := 0; first < total; first += perRound {
		before := p.written
		p.readSignals(first, first+perRound)
		if first < 1000 {
			early = max(early, p.written-before)
		} else {
			late = max(late, p.written-before)
		}
		if first%(40*perRound) == 0 {
			p.run("takeover")
		}
	}
	require.InEpsilon(t, early, late, 0.1, "a round writes no more when there are more IDs")

	for _, script := range []string{"", "takeover"} {
		p.run(script)
		require.False(t, p.knowsSignal(total-10_200))
		for id := total - 10_000; id < total; id++ {
			require.True(t, p.knowsSignal(id), id)
		}
		require.Greater(t, int(p.q.jobs["a"].footprint), 120_000)
	}
	require.Equal(t, "send a: ok\n", p.run("send a signal=op id=500"))
	require.Contains(t, p.run("send a signal=op id=500 payload=2"), "an ID of its own")
	require.Empty(t, p.q.jobs["a"].signals())
	require.Equal(t, 100, p.storedSignalBlocks())

	p.run("cancel a\nforget a")
	require.Zero(t, p.storedSignalBlocks())
}

func TestSignalIDs_SurviveATakeoverAtEachCommit(t *testing.T) {
	for _, fault := range []string{"store slow\n%s", "store slow\n%s\ncommit", "store slow\n%s\ncommit\ncommit", "store full\n%s\nstore ok\npass for=1s"} {
		p := runningWorkflow(t)
		p.readSignals(0, 100)
		p.readSignals(100, 199)
		p.run("send a signal=op id=199")
		p.act("a", "suspend signal=op wait=w")
		p.run(fmt.Sprintf(fault, fmt.Sprintf("suspend %s next=1 round=2", p.attemptOf("a"))))
		p.run("takeover\nstore ok\npass for=2s")
		for id := range 200 {
			require.True(t, p.knowsSignal(id), "%d after %q", id, fault)
		}
	}
}

// In the fixture, a has read 250 signals, of which 100 are in a block.
func TestSignalIDs_OpensFixture(t *testing.T) {
	if *writeBlockFixture != "" {
		p := runningWorkflow(t)
		for id := range 250 {
			p.readInOneRound(id)
		}
		p.saveStore(*writeBlockFixture)
	}

	p := openFixture(t, "signal_blocks.json")
	p.run("start")
	for id := range 250 {
		require.Equal(t, "send a: ok\n", p.run(fmt.Sprint("send a signal=op id=", id)))
	}
	require.Empty(t, p.q.jobs["a"].signals())

	// Release 14 deletes only the record.
	p = openFixture(t, "signal_blocks.json")
	delete(p.store, jobPrefix+"a")
	require.Equal(t, 1, p.storedSignalBlocks())
	p.run("start\nsubmit a\npass for=1s")
	require.False(t, p.knowsSignal(0))
	require.Zero(t, p.storedSignalBlocks())
}
