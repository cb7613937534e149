//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestUIMeasuresEveryPage(t *testing.T) {
	testenv.Integration(t)
	f := figures(t, "ui/pages", "-slaves", "5", "-tasks", "50", "-items", "3", "-requests", "1", "-consoles", "2", "-rounds", "1", "-phase", "1s")
	require.Positive(t, f["p99_ms"])
	require.Positive(t, f["kib"])
	require.Positive(t, f["offer_ratio"])
}
