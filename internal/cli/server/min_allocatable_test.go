package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMinAllocatable_ReachesTheMaster(t *testing.T) {
	var f masterNodeFlags
	require.Nil(t, f.settings().MinAllocatable)

	require.NoError(t, f.minOffer.Set("mem:1G; cpus:1|ports:2"))
	sets := f.settings().MinAllocatable
	require.Len(t, sets, 2)
	require.Equal(t, "cpus:1;mem:1024", sets[0].String())
	require.Equal(t, "ports:2", sets[1].String())

	for _, text := range []string{"", "cpus:1|", "cpus:0", "ports:[1-2]"} {
		require.ErrorContains(t, f.minOffer.Set(text), "allowed: amounts above zero", text)
	}
}
