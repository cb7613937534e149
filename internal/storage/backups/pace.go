package backups

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/meros-project/meros/master/filestore"
)

const (
	// bytesPerSecond leaves the leader most of a core, and its log most of a shared disk.
	bytesPerSecond = 64 << 20
	// burst is how far writing may be ahead of that rate.
	burst = 2 * time.Millisecond
	// maxSilence is long because a bucket reports no progress within a part of 16 MiB.
	maxSilence = 10 * time.Minute
)

// Supervise returns place with a limit on the rate of writing, and a context that ends if the place
// makes no progress for ten minutes. Call stop when the work is done.
func Supervise(ctx context.Context, place filestore.Store) (_ context.Context, _ filestore.Store, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	watchdog := time.AfterFunc(maxSilence, func() { cancel(fmt.Errorf("no progress for %v", maxSilence)) })
	return ctx, &supervised{Store: place, watchdog: watchdog}, func() {
		watchdog.Stop()
		cancel(nil)
	}
}

type supervised struct {
	filestore.Store
	watchdog *time.Timer

	mu     sync.Mutex
	paidAt time.Time // when the bytes so far are within the rate
}

// charge returns how long a writer of n further bytes must wait.
func (s *supervised) charge(n int) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if earliest := time.Now().Add(-burst); s.paidAt.Before(earliest) {
		s.paidAt = earliest
	}
	s.paidAt = s.paidAt.Add(time.Duration(n) * time.Second / bytesPerSecond)
	return time.Until(s.paidAt)
}

func (s *supervised) progress() { s.watchdog.Reset(maxSilence) }

func (s *supervised) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	defer s.progress()
	return s.Store.Put(ctx, key, size, &pacedReader{s, &watchedReader{ctx: ctx, r: r}})
}

func (s *supervised) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	defer s.progress()
	return s.Store.Get(ctx, key, offset)
}

func (s *supervised) Delete(ctx context.Context, key string) error {
	defer s.progress()
	return s.Store.Delete(ctx, key)
}

func (s *supervised) List(ctx context.Context, prefix string, found func(string, int64)) error {
	return s.Store.List(ctx, prefix, s.withProgress(found))
}

func (s *supervised) withProgress(found func(string, int64)) func(string, int64) {
	return func(key string, size int64) {
		s.progress()
		found(key, size)
	}
}

type pacedReader struct {
	s *supervised
	r io.Reader
}

func (p *pacedReader) Read(b []byte) (int, error) {
	const maxRead = 64 << 10
	n, err := p.r.Read(b[:min(len(b), maxRead)])
	p.s.progress()
	time.Sleep(p.s.charge(n))
	return n, err
}
