package jobfiles

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// The cache of inputs takes at most this share of the disk, and so many files.
const cacheShare, maxCached = 0.1, 100_000

// An inputCache holds checked copies of stored files. Its key is the whole signed reference, so a task
// gets from it only what it could download. Readers keep their files open, so any may be removed.
type inputCache struct {
	dir string

	mu      sync.Mutex
	entries map[offer.FileRef]*cachedInput
	bytes   int64
}

type cachedInput struct {
	size int64
	used time.Time     // zero during the download
	done chan struct{} // closed after it
}

func (c *inputCache) path(ref offer.FileRef) string {
	_, name, _ := strings.Cut(string(ref), ":")
	return filepath.Join(c.dir, name)
}

// shrink removes the least recently used files until the limits hold. The caller holds mu.
func (c *inputCache) shrink(bytes int64, count int) {
	for cutoff := 24 * time.Hour; c.bytes > bytes || len(c.entries) > count; cutoff /= 2 { // by halves of their age
		for ref, e := range c.entries {
			if !e.used.IsZero() && time.Since(e.used) >= cutoff && (c.bytes > bytes || len(c.entries) > count) {
				c.remove(ref)
			}
		}
		if cutoff == 0 {
			return
		}
	}
}

func (c *inputCache) remove(ref offer.FileRef) {
	_ = os.Remove(c.path(ref)) // or at the next start
	c.bytes -= c.entries[ref].size
	delete(c.entries, ref)
}

// CacheBytes returns about how much space EmptyCache would free.
func (s *Store) CacheBytes() int64 {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return s.cache.bytes
}

// EmptyCache makes room on the disk.
func (s *Store) EmptyCache() {
	c := &s.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shrink(0, 0)
}

// openCached is a files.Cache. Tasks that want the same content share a download, unless the cache has
// no room for it.
func (s *Store) openCached(ctx context.Context, key offer.FileRef, size int64, open func() (io.ReadCloser, error)) (io.ReadCloser, error) {
	c := &s.cache
	for {
		space, minFree := s.env.Space()
		limit := int64(space.Share(cacheShare))
		c.mu.Lock()
		e := c.entries[key]
		switch {
		case e != nil && !e.used.IsZero():
			e.used = time.Now()
			f, err := os.Open(c.path(key))
			if err != nil {
				c.remove(key)
			}
			if c.mu.Unlock(); err == nil {
				return f, nil
			}
			continue
		case e != nil:
			c.mu.Unlock()
			select {
			case <-e.done:
				continue
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		case size > limit || space.Usable() < 2*uint64(size)+2*minFree:
			c.mu.Unlock()
			return open()
		}
		if c.bytes+size > limit || len(c.entries) >= maxCached {
			c.shrink(max(limit/10*9-size, 0), maxCached/10*9)
		}
		e = &cachedInput{size: size, done: make(chan struct{})}
		c.entries[key], c.bytes = e, c.bytes+size
		c.mu.Unlock()
		f, err := c.download(key, open)
		c.mu.Lock()
		if e.used = time.Now(); err != nil {
			c.remove(key)
		}
		c.mu.Unlock()
		close(e.done)
		if err != nil {
			return nil, err
		}
		return f, nil
	}
}

func (c *inputCache) download(ref offer.FileRef, open func() (io.ReadCloser, error)) (*os.File, error) {
	from, err := open()
	if err != nil {
		return nil, err
	}
	defer from.Close()
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(c.path(ref), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if _, err = files.Copy(f, from); err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
