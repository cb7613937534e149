package runloop

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFieldsLeavesOutEmptyValues(t *testing.T) {
	require.Equal(t, []any{"slave", "s-1", "text", "x"}, Fields("slave", "s-1", "task", "", "text", "x"))
}
