package zookeeper

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/election"
)

func TestEntriesInANode(t *testing.T) {
	entries := [][]byte{[]byte("a"), {}, make([]byte, election.MaxEntry)}
	data := pack(7, entries)
	got, err := unpack(data)
	require.NoError(t, err)
	require.Equal(t, entries, got)
	require.NotEqual(t, data, pack(8, entries)) // two tries are told apart
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 200 { // any flipped bit and any shorter length is noticed
		bad := append([]byte(nil), data[:rnd.IntN(len(data))+1]...)
		bad[rnd.IntN(len(bad))] ^= 1 << rnd.IntN(8)
		_, err := unpack(bad)
		require.ErrorIs(t, err, ErrDamaged)
	}
	for _, n := range []int{0, batchEntries + 1} {
		_, err := unpack(pack(1, make([][]byte, n)))
		require.ErrorIs(t, err, ErrDamaged)
	}
}

func FuzzNode(f *testing.F) {
	f.Add([]byte{})
	f.Add(pack(1, [][]byte{[]byte("a"), []byte("b")}))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = unpack(data)
		_, _ = unpack(seal(append([]byte(nil), data...)))
		_, _ = unpackInfo(data)
		_, _ = parsePointer(data)
	})
}
