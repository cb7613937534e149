//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestAnAppIsScaledAndTheTimeTaken(t *testing.T) {
	testenv.Integration(t)
	require.Positive(t, figures(t, "marathon/scale", "-instances", "100", "-slaves", "2", "-rounds", "1")["seconds"])
}
