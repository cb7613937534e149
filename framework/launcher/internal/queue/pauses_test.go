package queue

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPauses_AreReportedUntilTheyEnd(t *testing.T) {
	p := newPlayer(t)
	p.run("start\npause f\nset_periodic p every=1m\npause_periodic p")
	require.Equal(t, Pauses{Names: []PausedName{{Name: "f"}}, Periodics: []string{"p"}}, p.pauses)

	require.NoError(t, p.submitTask(function("a", "f", "")))
	require.NoError(t, p.submitTask(function("b", "f", "")))
	p.run("takeover\npass for=10s")
	require.Equal(t, Pauses{Names: []PausedName{{Name: "f", Waiting: 2}}, Periodics: []string{"p"}}, p.pauses)

	p.run("unpause f\nresume_periodic p")
	require.Zero(t, p.pauses)
}
