package minheap

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHeap_KeepsOrderAndReportsMoves(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var h Heap[uint64]
	index := map[uint64]int{}
	moved := func(v uint64, i int) { index[v] = i }
	for seq := range uint64(600) {
		e := Entry[uint64]{Key: random.Int64N(20) - 10, Seq: seq, Value: seq}
		switch i := random.IntN(2*len(h) + 1); {
		case i >= len(h):
			h.Push(e, moved)
		case seq%2 == 0:
			delete(index, h[i].Value)
			h.Remove(i, moved)
		default:
			delete(index, h[i].Value)
			h.Replace(i, e, moved)
		}
		require.Len(t, index, len(h))
		for i, e := range h {
			parent := h[(i-1)/2]
			require.True(t, index[e.Value] == i)
			require.True(t, parent.Key*1000+int64(parent.Seq) <= e.Key*1000+int64(e.Seq))
		}
	}
}
