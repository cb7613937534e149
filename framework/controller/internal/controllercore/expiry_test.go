package controllercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The fixture must never change. One object has waited 50 minutes of running time for its deletion,
// and the other's task has replaced an attempt that may return.
func TestLoad_OpensFixtureWithExpiryAndReplacedAttempt(t *testing.T) {
	w := openFile(t, "testdata/store-expiry.txt", "", 2, func(in Input, r *Result) {
		if in.Name == "done" {
			r.DeleteAfter, r.Finalized = new(time.Hour), in.Deleting
		}
	})
	replaced := effectsOf[Launch](w)[0].Saved.Progress.Replaced
	require.EqualValues(t, "script~web~0~in69ofpnhm", replaced.Task)
	require.Equal(t, []uint64{31000}, replaced.Ports)

	w.run(9 * time.Minute)
	require.Equal(t, []string{"done", "web"}, w.Names())
	w.run(3 * time.Minute)
	require.Equal(t, []string{"web"}, w.Names())
}

func TestExpiry_OutlastsACheckWhileItsDateIsBeingStored(t *testing.T) {
	const beforeCheck = checkExpiryEvery - time.Second
	ended := false
	w := openFile(t, "testdata/store-expiry.txt", "", 2, func(in Input, r *Result) {
		switch {
		case in.Name != "done":
		case ended:
			r.DeleteAfter, r.Finalized = new(2*time.Minute), in.Deleting
		default:
			r.WakeAfter = beforeCheck
		}
	})
	w.run(beforeCheck - time.Second)

	ended = true
	w.time = w.time.Add(time.Second)
	w.effects = w.Step(w.time, Tick{}, nil)
	slow := effectsOf[Commit](w)
	require.Len(t, slow, 1)
	w.run(2 * time.Second)
	w.step(Committed{Token: slow[0].Token})

	w.run(2*time.Minute + 2*checkExpiryEvery)
	require.Equal(t, []string{"web"}, w.Names())
}
