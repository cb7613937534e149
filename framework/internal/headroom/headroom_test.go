package headroom

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/store"
)

// A smallStore applies commits in order when the test drains it.
type smallStore struct {
	store.Store
	limit   int
	sizes   map[string]int
	pending []func()
}

func (s *smallStore) Commit(changes []store.Change, done func(uint64, error)) {
	s.pending = append(s.pending, func() {
		after, total := maps.Clone(s.sizes), 0
		for _, c := range changes {
			if after[c.Key] = len(c.Value); c.Delete {
				delete(after, c.Key)
			}
		}
		for _, n := range after {
			total += n
		}
		if total > s.limit {
			done(0, store.ErrFull)
			return
		}
		s.sizes = after
		done(1, nil)
	})
}

func (s *smallStore) drain() {
	for len(s.pending) > 0 {
		next := s.pending[0]
		s.pending = s.pending[1:]
		next()
	}
}

func set(key string, bytes int) []store.Change {
	return []store.Change{{Key: key, Value: make([]byte, bytes)}}
}

func TestReserve(t *testing.T) {
	s := &smallStore{limit: 3 * blockSize, sizes: map[string]int{}}
	r := New(s, nil)
	var results []error
	record := func(err error) { results = append(results, err) }
	expect := func(want ...error) {
		t.Helper()
		s.drain()
		require.Equal(t, want, results)
		results = nil
	}
	r.Define(set("a", blockSize), 8, record)
	expect(nil)
	r.Define(set("b", 1), 8, record)
	expect(store.ErrFull)
	require.False(t, r.Drawn())

	r.Commit(set("run", 100), record)
	expect(nil)
	require.True(t, r.Drawn())
	r.Define(set("b", 1), 8, record) // it would fit, but the padding would not
	expect(store.ErrFull)

	// A retry must not overtake a later commit.
	r.Commit(set("run", blockSize+1), record)
	r.Commit(set("run", 200), record)
	expect(store.ErrFull, nil)
	require.Equal(t, map[string]int{"a": blockSize, "run": 200}, s.sizes)
	r.Commit(set("run", 3*blockSize), record)
	expect(store.ErrFull)

	r.Define(set("a", 1), 8, record)
	expect(nil)
	require.False(t, r.Drawn())

	// The next leader finds the padding, and returns what fewer units do not need.
	r = New(s, []store.Entry{{Key: "a"}, {Key: Prefix + "0"}, {Key: Prefix + "1"}})
	r.Define(nil, 1, record)
	expect(nil)
	require.Equal(t, map[string]int{"a": 1, "run": 200, Prefix + "0": blockSize}, s.sizes)
}
