//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

func TestStartsMeasuresImagesAndTaskMemory(t *testing.T) {
	testenv.Root(t)
	f := figures(t, "slave/starts", "-tasks", "4", "-singles", "1", "-parallel", "2", "-rounds", "1", "-running", "2")
	require.Positive(t, f["image_starts_per_s"])
	require.Greater(t, f["mib_per_task"], f["supervisor_mib"])
}
