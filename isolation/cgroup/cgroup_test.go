package cgroup

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNew_ReturnsNoIsolatorWithAnError(t *testing.T) {
	i, err := New(Config{Slave: "s", Root: "../x"})
	require.ErrorContains(t, err, `Root is "../x"`)
	require.True(t, i == nil, "not even a nil pointer in the interface")
}
