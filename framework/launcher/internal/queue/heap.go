package queue

import "github.com/meros-project/meros/internal/base/minheap"

// A heap orders records by rank and then by submission, the lowest first. A record knows its heap and
// its place there, so it can leave from anywhere. The zero value is empty.
type heap struct{ entries minheap.Heap[*record] }

func recordMoved(j *record, i int) { j.heapPos = int32(i) }

func (h *heap) len() int { return len(h.entries) }

// firstRank returns the lowest rank, or 0 if the heap is empty.
func (h *heap) firstRank() int64 {
	if len(h.entries) == 0 {
		return 0
	}
	return h.entries[0].Key
}

// before reports whether the first record of h comes before that of other. Neither is empty.
func (h *heap) before(other *heap) bool {
	a, b := &h.entries[0], &other.entries[0]
	return a.Key < b.Key || a.Key == b.Key && a.Seq < b.Seq
}

func (h *heap) push(j *record, rank int64) {
	j.heap = h
	h.entries.Push(minheap.Entry[*record]{Key: rank, Seq: j.seq, Value: j}, recordMoved)
}

// pushByPriority adds a record behind those of a higher priority, and of earlier workflows.
func (h *heap) pushByPriority(j *record) { h.push(j, j.rank()) }

func (h *heap) first() *record { return h.entries[0].Value }

func (h *heap) pop() *record {
	j := h.first()
	j.leaveHeap()
	return j
}

func (j *record) leaveHeap() {
	h := j.heap
	if h == nil {
		return
	}
	j.heap, j.budget = nil, nil
	h.entries.Remove(int(j.heapPos), recordMoved)
	if len(h.entries) == 0 && cap(h.entries) > 1024 {
		h.entries = nil
	}
}
