package planner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestWishes_CompareNumbersToo(t *testing.T) {
	w := compileWishes([]offer.Constraint{{Attribute: "generation", Op: offer.Equals, Value: "5"}, {Attribute: "disk", Op: offer.NotEquals, Value: "hdd"}})
	for text, missed := range map[string]int{"generation:5": 0b00, "generation:5.0;disk:hdd": 0b01, "generation:4": 0b10, "disk:hdd": 0b11} {
		attributes, err := offer.ParseAttributes(text)
		require.NoError(t, err)
		require.Equal(t, missed, w.missedBy(&offer.Slave{Attributes: attributes}), text)
	}
}

func TestShortfall_ASlaveWithTheRunnerIsCloser(t *testing.T) {
	needs := offer.Needs{Runner: "wasm", Abilities: offer.AbilityRunner | offer.AbilityLease | offer.AbilityExec}
	with := offer.Support{Runners: offer.Runners("").With("wasm", offer.AbilityLease|offer.AbilityExec)}
	without := offer.Support{Lacks: offer.AbilityRunner}
	require.Less(t, shortfall(with.Missing(needs)), shortfall(without.Missing(needs)))
}
