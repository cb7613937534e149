package recording

import "sync"

// keptBlocks is how many blocks a recorder has memory of its own for. Two are in use while the disk keeps up.
const keptBlocks = 4

// memory lends blocks of blockSize bytes. It is safe for concurrent use; the zero value takes all from the heap.
type memory struct {
	own     []byte
	release func() error // of own, which nothing may refer to any more

	mu   sync.Mutex
	free [][]byte
}

func newMemory() *memory {
	m := &memory{}
	m.own, m.release = reserve(keptBlocks * blockSize)
	for at := 0; at < len(m.own); at += blockSize {
		m.free = append(m.free, m.own[at:at:at+blockSize])
	}
	return m
}

// onHeap is reserve where the system offers nothing better.
func onHeap(n int) ([]byte, func() error) { return aligned(n)[:n], func() error { return nil } }

// take returns an empty block: the one that was used last, so that the others are never touched.
func (m *memory) take() []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := len(m.free)
	if n == 0 {
		return aligned(blockSize)
	}
	b := m.free[n-1]
	m.free = m.free[:n-1]
	return b
}

// give takes blocks back; those from the heap are left to the collector.
func (m *memory) give(blocks ...[]byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, b := range blocks {
		if address(b)-address(m.own) < uintptr(len(m.own)) {
			m.free = append(m.free, b[:0])
		}
	}
}

// close is called when no block is in use.
func (m *memory) close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.own, m.free = nil, nil
	return m.release()
}
