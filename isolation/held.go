package isolation

import "sync"

// Held stores an isolator's state for each container, by container ID. It is safe for concurrent
// use, and the zero value is empty.
type Held[T any] struct {
	mu sync.Mutex
	of map[string]*T
}

// Put sets or replaces a container's state.
func (h *Held[T]) Put(container string, v *T) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.of == nil {
		h.of = map[string]*T{}
	}
	h.of[container] = v
}

// Drop removes a container's state, if there is any.
func (h *Held[T]) Drop(container string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.of, container)
}

// With calls f with a container's state, if there is any, and reports whether it did. f runs under
// a lock for all containers: it must be quick and must not keep the pointer.
func (h *Held[T]) With(container string, f func(*T)) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.of[container]
	if v == nil {
		return false
	}
	f(v)
	return true
}
