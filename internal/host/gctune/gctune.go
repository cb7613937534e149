// Package gctune keeps Go's collector from doubling the memory of a master whose heap is mostly
// stored bytes. It changes the whole process, so only commands may use it.
package gctune

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Run adjusts the collector every second until ctx ends. It does nothing if GOGC is set.
func Run(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	for current := 100; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
		metrics.Read(heap)
		if next := percent(heap[0].Value.Uint64(), heap[1].Value.Uint64()); next != current {
			debug.SetGCPercent(next)
			current = next
		}
	}
}

// percent returns the value of GOGC. A collection costs in proportion to the bytes that hold
// pointers, so the room for garbage follows these. A heap of tasks and slaves keeps the default.
func percent(live, scannable uint64) int {
	room := 2*scannable + 64<<20
	return int(min(max(100*room/max(live, 1), 15), 100))
}
