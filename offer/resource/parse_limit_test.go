package resource_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer/resource"
)

func TestParseLimit_KeepsZeros(t *testing.T) {
	limit, err := resource.ParseLimit("gpus:0; cpus:2;cpus:1")
	require.NoError(t, err)
	require.Equal(t, resource.Quantities{{Name: "cpus", Amount: 3000}, {Name: "gpus"}}, limit)

	_, err = resource.ParseLimit("ports:[1-2]")
	require.ErrorContains(t, err, "must be an unreserved scalar")
}
