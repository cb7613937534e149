package registry

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/offer"
)

func TestItems(t *testing.T) {
	require.EqualValues(t, itemLevel, Needs(OpChangeItems))
	s, keys := New(), 0
	apply := func(op Op) *offer.Refusal {
		keys++
		return s.Apply(Entry{Reign: s.View().Reign(), Commands: []Command{{Key: Key{byte(keys), byte(keys >> 8)}, Op: op}}})[0].Err
	}
	change := func(list ...ItemChange) *offer.Refusal { return apply(&ChangeItems{Changes: list}) }
	require.Nil(t, apply(&Open{Cluster: "c", Master: "m", Level: itemLevel}))
	one := []byte("1")

	require.Nil(t, change(ItemChange{"a", "y", 0, one}, ItemChange{"a", "x", 0, one}, ItemChange{"a-b", "", 0, one}))
	before := s.Items()
	list := slices.Collect(before.OfKind("a"))
	require.Equal(t, []*Item{{"a", "x", 2, one}, {"a", "y", 2, one}}, list)

	for reason, bad := range map[offer.Reason][]ItemChange{
		offer.ReasonConditionFailed: {{"a", "x", 0, one}, {"a", "x", 1, nil}, {"a", "absent", 2, one}},
		offer.ReasonInvalidField:    {{"", "x", 0, one}, {"a\x00b", "x", 0, one}, {"a", strings.Repeat("k", MaxItemKey+1), 0, one}},
		offer.ReasonTooLarge:        {{"a", "big", 0, make([]byte, MaxItemBytes+1)}},
	} {
		for _, c := range bad {
			require.Equal(t, reason, change(ItemChange{"a", "new", 0, one}, c).Reason, "%.40q", c.Key)
			require.Same(t, before, s.Items(), "a refused command changes nothing")
		}
	}

	require.Nil(t, change(ItemChange{"a", "x", 2, nil}, ItemChange{"a", "y", AnyVersion, []byte("2")}))
	require.Equal(t, list, slices.Collect(before.OfKind("a")), "an older table does not change")
	_, ok := s.Items().Get("a", "x")
	require.False(t, ok)

	big := make([]byte, MaxItemBytes)
	for i := range MaxItemKindBytes / MaxItemBytes {
		require.Nil(t, change(ItemChange{"full", strconv.Itoa(i), 0, big}))
	}
	records := slices.Collect(s.View().Export())
	restore := func() (*State, error) {
		return Import(func(yield func(Record, error) bool) {
			for _, r := range records {
				if !yield(r, nil) {
					return
				}
			}
		})
	}
	s, err := restore()
	require.NoError(t, err)
	require.Equal(t, offer.ReasonLimitReached, change(ItemChange{"full", "more", 0, big}).Reason)
	require.Nil(t, change(ItemChange{"other", "more", 0, big}), "a full kind leaves room for others")
	y, _ := s.Items().Get("a", "y")
	require.Equal(t, "2", string(y.Value))

	records = slices.Delete(records, len(records)-2, len(records)-1)
	_, err = restore()
	require.ErrorContains(t, err, "trailer")
}
