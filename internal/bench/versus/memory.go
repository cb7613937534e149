package main

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/proctree"
)

// A memoryWatch samples the memory of this process and its descendants: a system's clients, servers
// and workers. The page cache is left out.
type memoryWatch struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
	peak    float64
}

func watchMemory() *memoryWatch {
	debug.FreeOSMemory() // that of the previous system
	ctx, cancel := context.WithCancel(context.Background())
	w := &memoryWatch{cancel: cancel}
	w.running.Go(func() {
		for ctx.Err() == nil {
			w.peak = max(w.peak, memoryInUse())
			time.Sleep(250 * time.Millisecond)
		}
	})
	return w
}

// stop returns the peak in bytes. It may be called again.
func (w *memoryWatch) stop() float64 {
	w.cancel()
	w.running.Wait()
	return w.peak
}

// ownProcesses returns this process and its descendants.
func ownProcesses() []proctree.ID {
	self, err := proctree.Identify(os.Getpid())
	if err != nil {
		return nil
	}
	return append(proctree.Processes().Descendants(self), self)
}

func memoryInUse() float64 {
	var private, shared float64
	for _, id := range ownProcesses() {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", id.PID)) // it may have ended
		private += statusBytes(status, "RssAnon:")
		shared = max(shared, statusBytes(status, "RssShmem:")) // PostgreSQL's processes map the same
	}
	return private + shared
}

func statusBytes(status []byte, field string) float64 {
	var kib float64
	_, rest, _ := strings.Cut(string(status), field)
	_, _ = fmt.Sscan(rest, &kib) // a missing field counts as zero
	return 1024 * kib
}
