package store

import (
	"slices"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/base/plain"
)

// watchers are those who are told of commits.
type watchers struct {
	mu   sync.Mutex
	list []*watcher // replaced as a whole
}

type watcher struct {
	prefix string
	told   func(uint64, []Change)
}

// Watch implements Store.
func (w *watchers) Watch(prefix string, told func(uint64, []Change)) (stop func()) {
	x := &watcher{prefix, told}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = append(slices.Clip(w.list), x)
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.list = slices.DeleteFunc(slices.Clone(w.list), func(other *watcher) bool { return other == x })
	}
}

func (w *watchers) all() []*watcher {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.list
}

// tell tells a commit, but nobody who has stopped meanwhile.
func (w *watchers) tell(revision uint64, changes []Change) {
	for _, x := range w.all() {
		if touched := under(x.prefix, changes); len(touched) > 0 && slices.Contains(w.all(), x) {
			x.told(revision, plain.Clone(touched))
		}
	}
}

// under returns the changes of keys that begin with prefix.
func under(prefix string, changes []Change) []Change {
	var touched []Change
	for i := range changes {
		if strings.HasPrefix(changes[i].Key, prefix) {
			touched = append(touched, changes[i])
		}
	}
	return touched
}
