package memimage

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Copy gives a tree a number from a counter of its process. In another process that number could
// be given out again, and two copies would then write to the same nodes.
func TestBtree_CopyNumbersStayOutOfImages(t *testing.T) {
	image := func() []byte {
		var n node
		n.tree.Copy()
		n.tree.Set(1, nil)
		b, err := codec(t).Encode(nil, &n)
		require.NoError(t, err)
		return b
	}
	require.Equal(t, image(), image(), "btree has renamed isoid: change it here and in recording.Images")
}
