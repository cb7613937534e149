package queue

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/internal/launchercore"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/offer"
)

var writeSlotFixture = flag.String("write-slot-fixture", "", "write the store of TestSlots_OpensFixture to this `file`")

func TestSlots_OpensFixture(t *testing.T) {
	if *writeSlotFixture != "" {
		p := newPlayer(t)
		p.run("start\nsubmit runs\nsubmit ended\nsubmit again\nfinish ended\nsuspend again wait=w signal=s")
		runs, ended, again := p.q.jobs["runs"], p.q.jobs["ended"], p.q.jobs["again"]
		runs.run.at[0].Slot, runs.run.at[0].Turn = "meros.slot.x-1", 7
		ended.history().ends[0].Member = "meros.slot.x-2"
		again.run.past[0].slot, again.run.past[0].state = "meros.slot.x-3", offer.Unreachable.String()
		for _, j := range []*record{runs, ended, again} {
			p.store[jobPrefix+j.id] = j.encode()
		}
		p.saveStore(*writeSlotFixture)
	}

	p := openFixture(t, "slots.json")
	p.run("start")
	for id, slot := range map[string]string{"runs": "meros.slot.x-1", "ended": "meros.slot.x-2", "again": "meros.slot.x-3"} {
		var shown job.Job
		j := p.q.jobs[id]
		j.describeRun(&shown, j.readRun())
		require.Equal(t, slot, shown.History[0].Slot)
	}
	require.Equal(t, []launchercore.Ref{{Task: "meros.slot.x-3", Slave: "s"}}, p.q.GivenUp())
}

// A call that has met trouble gets a task of its own, so that the master chooses its slave.
func TestMayShareSlot(t *testing.T) {
	for history, want := range map[string]bool{
		"":                          true,
		"suspend a wait=w signal=s": true,
		"fail a\nretry a":           false,
		"suspend a cleanup=undo":    false,
	} {
		p := newPlayer(t)
		p.run("start\nsubmit a\n" + history)
		require.Equal(t, want, p.q.mayShareSlot(p.q.jobs["a"]), history)
	}
}
