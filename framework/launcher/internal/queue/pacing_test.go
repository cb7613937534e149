package queue

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

// submitAndWait returns how long a submission took, and its error.
func (w *world) submitAndWait(id, input string) (waited time.Duration, err error) {
	began, answered := w.now, false
	w.request(Action{}, []Spec{{Task: new(function(id, "f", input))}}, func(_ Answer, e error) { answered, err = true, e })
	for w.settle(); !answered; {
		w.pass(100 * time.Millisecond)
	}
	return w.now.Sub(began), err
}

// runUnread runs a job whose result nobody reads, and returns how long its submission took.
func (w *world) runUnread(id, input string, end offer.State) time.Duration {
	waited, err := w.submitAndWait(id, input)
	require.NoError(w.t, err)
	w.report(offer.TaskID(id), end, nil)
	w.settle()
	return waited
}

func TestRetention_OnlySparedSuccessesDropTheirInput(t *testing.T) {
	w := newWorld(t)
	w.cfg.KeepCount = 1
	w.lead()
	input := strings.Repeat("x", 4000)
	w.runUnread("failed", input, offer.Failed)
	w.runUnread("spared", input, offer.Finished)
	w.runUnread("retained", input, offer.Finished)
	w.pass(time.Second)
	for id, kept := range map[string]bool{"failed": true, "spared": false, "retained": true} {
		require.Equal(t, kept, strings.Contains(string(w.store[jobPrefix+id]), input), id)
	}

	w.lead()
	_, err := w.submitAndWait("spared", input)
	require.NoError(t, err)
	require.Empty(t, w.running, "a repeated submission ran again")
	_, err = w.submitAndWait("spared", "another input")
	require.ErrorIs(t, err, ErrIDReused)
}

func TestPacing_SubmissionsSlowDownButNeverFreeze(t *testing.T) {
	w := newWorld(t)
	w.cfg.KeepBytes = 16 << 10
	w.lead()
	for i := 0; w.now.Sub(w.start) < 3*w.cfg.KeepAtLeast; i++ {
		require.Less(t, w.runUnread(strconv.Itoa(i), "", offer.Finished), 2*time.Second)
		require.Less(t, w.q.retention.spared.bytes, 2*w.cfg.KeepBytes)
	}
	require.Equal(t, 1, strings.Count(w.out.String(), "paced: "))
	w.pass(time.Minute)
	require.Contains(t, w.out.String(), "paced: false")
}
