package ordered

import (
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
)

// A map grows to three levels and shrinks to nothing. Its copies are written to as well, and each
// must agree with a model of its own.
func TestMap_AgreesWithModel(t *testing.T) {
	const keys = 20_000
	type version struct {
		m     Map[int, int]
		model map[int]int
	}
	r := rand.New(rand.NewPCG(1, 1))
	versions := []version{{NewMap[int, int](), map[int]int{}}}
	for step := range 120_000 {
		v := versions[0]
		if r.IntN(4) == 0 {
			v = versions[r.IntN(len(versions))]
		}
		key := r.IntN(keys)
		var got int
		var found bool
		growing := step/30_000%2 == 0
		op := r.IntN(8)
		sets := op == 0 || growing && op < 7
		switch {
		case sets:
			got, found = v.m.Set(key, step)
		case op <= 2:
			key, got, found = v.m.PopMin()
		case op <= 4:
			key, got, found = v.m.PopMax()
		default:
			got, found = v.m.Delete(key)
		}
		if want, has := v.model[key]; got != want || found != has {
			t.Fatalf("step %d, key %d: got %d, %v; want %d, %v", step, key, got, found, want, has)
		}
		delete(v.model, key)
		if sets {
			v.model[key] = step
		}
		if step%5000 == 0 {
			versions = append(versions, version{Copy(v.m), maps.Clone(v.model)})
		}
	}
	for _, v := range versions {
		sorted := slices.Sorted(maps.Keys(v.model))
		require.True(t, slices.Equal(sorted, v.m.Keys()))
		require.True(t, maps.Equal(v.model, maps.Collect(v.m.Reverse)))
		require.Equal(t, len(sorted), v.m.Len())
		for range 100 {
			checkRanges(t, v.m, sorted, r.IntN(keys))
		}
	}
}

func checkRanges(t *testing.T, m Map[int, int], sorted []int, from int) {
	const most = 100
	var got []int
	collect := func(key, _ int) bool {
		got = append(got, key)
		return len(got) < most
	}
	i, has := slices.BinarySearch(sorted, from)
	_, found := m.Get(from)
	require.Equal(t, has, found)
	m.Ascend(from, collect)
	require.True(t, slices.Equal(sorted[i:min(i+most, len(sorted))], got), "up from %d", from)
	if has {
		i++
	}
	got = nil
	m.Descend(from, collect)
	slices.Reverse(got)
	require.True(t, slices.Equal(sorted[max(i-most, 0):i], got), "down from %d", from)
}

func TestTree_SortsByItsFunction(t *testing.T) {
	tree := NewTree(func(a, b int) bool { return a/2 > b/2 })
	for i := 9998; i >= 0; i -= 2 {
		tree.Load(i)
	}
	old, replaced := tree.Load(1)
	require.True(t, replaced)
	require.Zero(t, old)
	highest, _ := tree.Max()
	require.Equal(t, 1, highest)
	for want := 9998; want > 0; want -= 2 {
		got, _ := tree.PopMin()
		require.Equal(t, want, got)
	}
	require.Equal(t, []int{1}, slices.Collect(tree.Scan))
}

// A store replaces each job's input by its result a little later, and at last deletes that.
func TestMap_ReleasesOldValues(t *testing.T) {
	const n, lag = 5000, 100
	for name, stride := range map[string]int{"ascending": 1, "descending": -1, "scattered": 7919} {
		m := NewMap[int, *[32]byte]()
		var values []weak.Pointer[[32]byte]
		for i := range n {
			value := new([32]byte)
			values = append(values, weak.Make(value))
			m.Set(i*stride%n, value)
			if earlier := (i - lag) * stride % n; i >= n/2 {
				m.Delete(earlier)
			} else if i >= lag {
				m.Set(earlier, nil)
			}
		}
		runtime.GC()
		values = slices.DeleteFunc(values, func(p weak.Pointer[[32]byte]) bool { return p.Value() == nil })
		require.Equal(t, lag, len(values), name)
		runtime.KeepAlive(m)
	}
}
