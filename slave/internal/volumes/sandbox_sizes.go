package volumes

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/meros-project/meros/slave/internal/workdir"
)

// sandboxMeasuring bounds the time in which ended sandboxes are measured for one decision.
const sandboxMeasuring = time.Second

// sandboxSizes caches the sizes of ended sandboxes, so that a burst of launches walks each only once.
type sandboxSizes struct {
	mu     sync.Mutex
	byPath map[string]sandboxSize
}

type sandboxSize struct {
	bytes    int64
	modified time.Time // of the directory; a later task may have the same path
}

// SandboxBytes returns the space that deleting all ended sandboxes would free. Unless exact is true
// that is a lower bound: the count has reached enough, has failed or has run out of time.
func (s *Set) SandboxBytes(ctx context.Context, enough int64) (sum int64, exact bool) {
	dirs := s.env.EndedSandboxes(ctx)
	sizes := &s.sandboxes
	sizes.mu.Lock()
	defer sizes.mu.Unlock()
	sizes.keepOnly(dirs)
	ctx, cancel := context.WithTimeout(ctx, sandboxMeasuring)
	defer cancel()

	exact = true
	for _, dir := range dirs {
		if sum >= enough || ctx.Err() != nil {
			return sum, false
		}
		bytes, err := sizes.measure(ctx, dir)
		sum += bytes
		exact = exact && err == nil
	}
	return sum, exact && ctx.Err() == nil
}

// erasingSandboxes reports whether space is on its way that SandboxBytes does not count. It cannot be
// measured, because the erasure moves directories.
func (s *Set) erasingSandboxes() bool {
	left, err := os.ReadDir(s.env.DeletedSandboxes())
	return len(left) > 0 || ignoreMissing(err) != nil
}

func (c *sandboxSizes) keepOnly(dirs []string) {
	kept := map[string]sandboxSize{}
	for _, dir := range dirs {
		if size, known := c.byPath[dir]; known {
			kept[dir] = size
		}
	}
	c.byPath = kept
}

func (c *sandboxSizes) measure(ctx context.Context, dir string) (int64, error) {
	info, err := os.Lstat(dir)
	if err != nil {
		return 0, ignoreMissing(err)
	}
	if size, known := c.byPath[dir]; known && size.modified.Equal(info.ModTime()) {
		return size.bytes, nil
	}

	bytes, err := allocatedBelow(ctx, dir)
	if err == nil {
		c.byPath[dir] = sandboxSize{bytes: bytes, modified: info.ModTime()}
	}
	return bytes, err
}

// allocatedBelow counts blocks, since many small files take far more than their lengths.
func allocatedBelow(ctx context.Context, dir string) (sum int64, err error) {
	err = walkVolume(ctx, dir, func(_ *os.Root, _ string, info fs.FileInfo) error {
		sum += int64(workdir.AllocatedBytes(info))
		return nil
	})
	return sum, ignoreMissing(err)
}

// SmallerThan reports whether the files below a directory take less than limit bytes. It is false if
// they cannot be read. Each counts for at least a sector, which bounds the walk.
func SmallerThan(ctx context.Context, dir string, limit uint64) bool {
	const sector = 512
	var sum uint64
	err := walkVolume(ctx, dir, func(_ *os.Root, _ string, info fs.FileInfo) error {
		sum += max(sector, workdir.AllocatedBytes(info))
		if sum >= limit {
			return fs.SkipAll
		}
		return nil
	})
	return err == nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
