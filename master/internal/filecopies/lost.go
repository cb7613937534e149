package filecopies

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/internal/items"
)

// rescue replaces a lost copy by another of its key, if this master has one. After the recovery of a
// quorum, the log may name a rewritten pack that no survivor has received, and a restored snapshot one
// that has been rewritten since. A pack only loses unused files, so the other one will do.
func (s *Store) rescue(ctx context.Context, lost copyfile.Copy) {
	fallback := s.k.gapState(lost).fallback
	current, it := lookup(s.k.env.Items(), lost.Key)
	if current != lost || !s.k.hasIntact(fallback) {
		return
	}
	content := s.k.newReader(ctx, fallback, 0)
	defer content.Close()
	if s.putCopy(ctx, lost.Key, fallback.Size, content, it.Version) == nil {
		s.k.env.Log.Warn("replaced a lost pack of small files by another version of it", "key", lost.Key)
	}
}

func (s *Store) rescueLost(ctx context.Context) {
	var lost []copyfile.Copy
	s.k.mu.Lock()
	for c, g := range s.k.gaps {
		if g.fallback.Name != "" && errors.Is(g.failure, errLost) {
			lost = append(lost, c)
		}
	}
	s.k.mu.Unlock()

	for _, c := range lost {
		s.rescue(ctx, c)
	}
}

// giveUpLost deletes the items of lost copies. It asks the masters anew, since one may have returned.
func (s *Store) giveUpLost(ctx context.Context) error {
	var lacking []copyfile.Copy
	for c := range named(s.k.env.Items()) {
		if !s.k.hasIntact(c) {
			lacking = append(lacking, c)
		}
	}

	var mu sync.Mutex
	var changes []registry.ItemChange
	err := files.Each(ctx, lacking, func(ctx context.Context, c copyfile.Copy) error {
		if !s.k.isLost(ctx, c) {
			return nil
		}
		s.rescue(ctx, c)
		if current, it := lookup(s.k.env.Items(), c.Key); current == c {
			mu.Lock()
			defer mu.Unlock()
			changes = append(changes, items.Delete(it))
		}
		return nil
	})
	if err != nil || len(changes) == 0 {
		return err
	}
	s.k.env.Log.Warn("giving up files of which no master has an intact copy", "files", len(changes))
	return s.change(changes...)
}

// isLost reads a copy through if it has been found lost, because damage may have been the reason.
func (k *Keeper) isLost(ctx context.Context, c copyfile.Copy) bool {
	offset := c.Size
	if errors.Is(k.gapState(c).failure, errLost) {
		offset = 0
	}
	return errors.Is(k.readThrough(ctx, c, offset), errLost)
}

// readThrough returns nil if the masters have a copy's content from an offset on.
func (k *Keeper) readThrough(ctx context.Context, c copyfile.Copy, offset int64) error {
	content := k.newReader(ctx, c, offset)
	defer content.Close()
	_, err := io.Copy(io.Discard, content)
	return err
}
