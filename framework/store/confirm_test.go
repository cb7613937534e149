package store

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Each question is an entry in the masters' log.
func TestThoseWhoAskMeanwhileWhetherAnInstanceLeadsShareAnAnswer(t *testing.T) {
	t.Parallel()
	c := InCluster().(*cluster)
	for range 100 {
		c.Confirm(func(error) {})
	}
	require.Len(t, c.early, 1)
	require.Len(t, c.doubts, 99)
}
