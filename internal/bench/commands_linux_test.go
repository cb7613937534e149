//go:build integration

package main

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// Bytes are steady, so this goal holds on a busy machine too.
func TestOneName_ReadsNothingAboutOthers(t *testing.T) {
	testenv.Integration(t)
	got := figures(t, "cli/one-name", "-others", "60")
	assert.Less(t, got["app_ratio"], 2.0)
	assert.Less(t, got["job_ratio"], 2.0)
}
