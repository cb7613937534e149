package queue

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPeriodic_StoredMalformedCronKeepsItsMeaning(t *testing.T) {
	w := newWorld(t)
	w.store["launcher/periodic/a"] = []byte(`{"Name":"a","Cron":"*-5 * * * *","Last":1767225600000000000}`)
	w.store["launcher/periodic/b"] = []byte(`{"Name":"b","Cron":"30, * * * *","Last":1767225600000000000}`)
	w.lead()
	list := w.q.schedules.list()
	require.Equal(t, w.start.Add(time.Minute), list[0].Next)
	require.Equal(t, w.start.Add(30*time.Minute), list[1].Next)

	for _, p := range list {
		require.ErrorContains(t, w.q.schedules.set(&p, nil, FromProgram), "allowed:")
	}
}

// Release 14 stored both, and an operator has paused one of them to end the double runs.
func TestPeriodic_StoredTwinsBecomeOne(t *testing.T) {
	for _, paused := range []string{"f", "tick"} {
		p := newPlayer(t)
		p.run("start\nset_periodic tick every=1m\nset_periodic other every=1m")
		p.store[periodicPrefix+"f"] = bytes.Replace(p.store[periodicPrefix+"other"], []byte(`"other"`), []byte(`"f"`), 1)
		p.run("delete_periodic other\ntakeover\npause_periodic " + paused + "\npass for=1m")

		out := p.run("set_periodic tick every=1m\npass for=1m")
		require.Equal(t, "set_periodic tick: ok\nlaunch tick-20260101T000200Z\n", out)
		require.Len(t, p.q.schedules.list(), 1)
	}
}
