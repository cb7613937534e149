package kvtable_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/meros-project/meros/internal/core/kvtable"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/keyvalue"
)

// TestATableIsLikeAMap compares with a map that is written anew with each commit, and looks at a copy that must not change.
func TestATableIsLikeAMap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var table kvtable.Table
		model := map[string]keyvalue.Entry{}
		room := int64(rapid.IntRange(0, 1000).Draw(t, "limit"))
		limit := room
		for range rapid.IntRange(1, 30).Draw(t, "commits") {
			var changes []keyvalue.Change
			for _, key := range rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"a", "a/b", "a/c", "b", "\xff"}), 1, 3, rapid.ID).Draw(t, "keys") {
				changes = append(changes, keyvalue.Change{Key: key, Value: make([]byte, rapid.IntRange(0, 90).Draw(t, "size")),
					Delete: rapid.Bool().Draw(t, "delete"), If: keyvalue.Condition(rapid.SampledFrom([]uint64{0, 0, 0, 1, 2, uint64(keyvalue.Absent)}).Draw(t, "if"))})
			}
			before, was := table.Copy(), fmt.Sprint(all(&table))
			next, bytes := maps.Clone(model), int64(0)
			want := kvtable.Outcome{Revision: table.Revision() + 1}
			for _, c := range changes {
				has := model[c.Key].Revision
				if met := c.If == keyvalue.Any || c.If == keyvalue.Absent && has == 0 || uint64(c.If) == has; !met {
					want = kvtable.Outcome{Reason: offer.ReasonConditionFailed, Key: c.Key, Has: has}
					break
				}
				delete(next, c.Key)
				if !c.Delete {
					next[c.Key] = keyvalue.Entry{Key: c.Key, Value: c.Value, Revision: want.Revision}
				}
			}
			for _, e := range next {
				bytes += int64(len(e.Key) + len(e.Value) + kvtable.Overhead)
			}
			if want.Revision != 0 && bytes > limit && bytes > table.Bytes() {
				want = kvtable.Outcome{Reason: offer.ReasonLimitReached}
			}
			require.Equal(t, want, table.Commit(changes, limit-table.Bytes()))
			if want.Revision != 0 {
				model = next
				require.Equal(t, bytes, table.Bytes())
			}
			var entries []keyvalue.Entry
			for _, key := range slices.Sorted(maps.Keys(model)) {
				entries = append(entries, model[key])
			}
			require.Equal(t, entries, all(&table))
			require.Equal(t, was, fmt.Sprint(all(before)), "a copy has changed")
		}
	})
}

func all(t *kvtable.Table) (list []keyvalue.Entry) {
	t.Scan("", "", func(e keyvalue.Entry) bool {
		list = append(list, e)
		return true
	})
	return list
}

func TestPagesMakeTheWhole(t *testing.T) {
	var table kvtable.Table
	for _, key := range []string{"a", "job/", "job/1", "job/2", "job/3", "jobs"} {
		table.Commit([]keyvalue.Change{{Key: key, Value: []byte(strings.Repeat(key, 50))}}, 1<<20)
	}
	for _, bytes := range []int{1, 64, 100, 300, 10000} {
		var list []keyvalue.Entry
		pages := 0
		for from := (kvtable.Place{}); pages == 0 || from != (kvtable.Place{}); pages++ {
			var page []keyvalue.Entry
			page, from = table.Page("job/", from, false, bytes)
			require.NotEmpty(t, page)
			list = kvtable.Join(list, page)
		}
		require.Len(t, list, 4)
		for _, e := range list {
			require.Equal(t, strings.Repeat(e.Key, 50), string(e.Value), "pages of %d bytes", bytes)
		}
		require.Equal(t, bytes == 10000, pages == 1)
	}
	one, next := table.Page("job/1", kvtable.Place{}, true, 10000)
	require.Len(t, one, 1)
	require.Zero(t, next)
	none, _ := table.Page("jo", kvtable.Place{}, true, 10000)
	require.Empty(t, none)
}
