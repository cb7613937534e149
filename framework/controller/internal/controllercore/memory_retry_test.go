package controllercore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

// The fixture must never change. Its task has run out of memory twice.
func TestLoad_OpensFixtureWithGrownMemory(t *testing.T) {
	w := openFile(t, "testdata/store-memory.txt", "", 2, nil)
	var launches []Launch
	for _, e := range w.effects {
		if l, is := e.(Launch); is {
			launches = append(launches, l)
		}
	}
	require.Len(t, launches, 1)
	saved := launches[0].Saved
	require.Equal(t, 2, saved.Progress.MemoryRetries)
	require.Equal(t, resource.Units(1000), saved.Task.Retry.MaxMemory)
	require.Equal(t, 3.0, saved.Task.Retry.MemoryFactor)
}
