package backups

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/goexit"
)

const (
	// filesAtOnce is how many small files are copied at once. Their time goes into flushes and round
	// trips, which overlap.
	filesAtOnce = 16
	// MaxSmallFile is in bytes. Larger files are written one at a time: together they would be no
	// faster, and each would hold a bucket's buffer.
	MaxSmallFile = 1 << 20

	progressInterval = 5 * time.Second
)

// A Progress is called after each file, by one goroutine at a time. It may be nil.
type Progress func(done, total int)

// LogProgress returns a Progress that logs the counts every few seconds.
func LogProgress(log *slog.Logger, message string) Progress {
	logged := time.Now()
	return func(done, total int) {
		if time.Since(logged) >= progressInterval {
			logged = time.Now()
			log.Info(message, "files_done", done, "files_total", total)
		}
	}
}

// EachFile calls do for the numbers below total, filesAtOnce at a time. It stops at the first error.
func EachFile(ctx context.Context, total int, progress Progress, do func(ctx context.Context, i int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	var (
		taken atomic.Int64
		mu    sync.Mutex
		done  int
	)
	count := func() {
		mu.Lock()
		defer mu.Unlock()
		done++
		if progress != nil {
			progress(done, total)
		}
	}
	work := func() {
		for ctx.Err() == nil {
			i := int(taken.Add(1)) - 1
			if i >= total {
				return
			}
			if err := do(ctx, i); err != nil {
				fail(err)
				return
			}
			count()
		}
	}

	var workers sync.WaitGroup
	for range min(total, filesAtOnce) {
		workers.Go(func() { goexit.Notify(work, fail) })
	}
	workers.Wait()
	return context.Cause(ctx)
}
