package confined

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTame(t *testing.T) {
	require.Equal(t, "a b?", Tame("a\nb\xff\n"))
	require.Len(t, Tame(strings.Repeat("x", 5000)), maxMessage)
}
