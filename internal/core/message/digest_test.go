package message_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/offer"
)

func TestCompare_NamesOnlyTheBucketsThatDiffer(t *testing.T) {
	var held []message.PeerEntry
	digest := make([]uint64, message.Buckets)
	for n := range 10_000 {
		e := message.PeerEntry{offer.SlaveID(fmt.Sprint("s-", n+1)), 7}
		held = append(held, e)
		digest[message.BucketOf(e.Slave)] += e.Hash()
	}
	require.Nil(t, message.Compare(digest, slices.Values(held)))
	require.Nil(t, message.Compare(nil, slices.Values(held)))

	held[1].Value++
	d := message.Compare(digest, slices.Values(held[1:]))
	require.ElementsMatch(t, []uint16{message.BucketOf("s-1"), message.BucketOf("s-2")}, d.Buckets)
	require.Contains(t, d.Held, held[1])
	require.Less(t, len(d.Held), 3*len(held)/message.Buckets)
}
