package files

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseTree_StopsAtTheLimit(t *testing.T) {
	data := []byte(`{"entries": [` + strings.Repeat("{},", 500_000) + `{}]}`)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := ParseTree(data)
	runtime.ReadMemStats(&after)
	require.ErrorIs(t, err, errTooMany)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(16<<20))
}
