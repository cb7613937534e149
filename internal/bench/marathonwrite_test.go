//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMarathonWriteReportsGrowth(t *testing.T) {
	require.Positive(t, figures(t, "marathon/write", "-few", "5", "-many", "120", "-rounds", "3")["growth"])
}
