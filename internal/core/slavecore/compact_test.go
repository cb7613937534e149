package slavecore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestCompact_KeepsAnInputUntilItsTaskEnds(t *testing.T) {
	w := registered(t, func(*Config) {})
	w.master(&message.Launch{Framework: offer.Framework{ID: "f"}, Role: "*", Tasks: []offer.Task{
		{ID: "live", Function: "x", Data: []byte("a")},
		{ID: "ended", Function: "x", Data: []byte("b")},
	}})
	w.step(Exited{Container: w.core.task("f", "ended").container, Known: true})

	inputs := map[offer.TaskID]string{}
	for _, r := range w.core.Compact() {
		if launched, is := r.(*Launched); is {
			inputs[launched.Task.ID] = string(launched.Task.Data)
		}
	}
	require.Equal(t, map[offer.TaskID]string{"live": "a", "ended": ""}, inputs)
	w.compactsAlike()
}
