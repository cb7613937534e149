//go:build integration

package testenv_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/testutil/testenv"
)

// If the tag were not seen at run time, CI would pass by skipping the integration tests.
func TestThorough_SeesTheTag(t *testing.T) {
	require.True(t, testenv.Thorough(t))
}
