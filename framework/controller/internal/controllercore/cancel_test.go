package controllercore

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The fixture must never change. Its task was cancelled, and has ended.
func TestLoad_OpensFixtureWithCancelledTask(t *testing.T) {
	var seen []Task
	w := openFile(t, "testdata/store-cancelled.txt", "", 2, func(in Input, _ *Result) { seen = in.Tasks })
	w.run(time.Minute)
	require.Len(t, seen, 1)
	require.True(t, seen[0].Cancelled)
	require.False(t, seen[0].Stopping)
	require.Empty(t, effectsOf[Launch](w))

	o, _ := w.objects.Get("crash")
	task, kept := o.tasks.Get("0")
	require.True(t, kept)
	require.JSONEq(t, string(w.entries[1].Value), string(entry("", &task.taskRecord).Value))
}
