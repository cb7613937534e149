package filecopies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/internal/items"
)

// A Term is one leader epoch.
type Term struct {
	Context context.Context // ends with the epoch
	Reign   uint64
	// Change commits in this epoch only. With Context, it returns only once the outcome is known or
	// the epoch has ended.
	Change func(context.Context, ...registry.ItemChange) error
	// CheckLevel returns why the log cannot rise to the feature level of copies, and RaiseLevel raises it.
	CheckLevel, RaiseLevel func(context.Context) error
	Go                     func(func())
}

// A Store is the leader's filestore.Store, for the keys in the cluster's directory. On a sole master
// without copies, it keeps plain files.
type Store struct {
	k          *Keeper
	term       Term
	membership gate
	conversion conversion

	mu       sync.Mutex
	next     uint64                   // the number of the next copy
	inFlight map[uint64]bool          // numbers that may still be committed
	pushes   map[string]chan struct{} // semaphores, by address
	rooms    map[string]int64         // of the masters that answered the last poll, by address
}

// Lead returns the store of an epoch, and starts its upkeep.
func (k *Keeper) Lead(term Term) *Store {
	s := &Store{k: k, term: term, membership: newGate(),
		inFlight: map[uint64]bool{}, pushes: map[string]chan struct{}{}}
	k.leading.Store(s)

	s.every(passEvery, s.raiseFloor)
	s.every(passEvery, s.rescueLost)
	if k.env.Shared != nil {
		s.every(receiptsEvery, s.followMove)
	} else {
		s.every(passEvery, s.convertIfDue)
		s.every(roomsEvery, s.pollRooms)
	}
	return s
}

// Leading returns nil unless this master leads.
func (k *Keeper) Leading() *Store {
	if s, _ := k.leading.Load().(*Store); s != nil && s.term.Context.Err() == nil {
		return s
	}
	return nil
}

func (s *Store) every(pause time.Duration, step func(context.Context)) {
	s.term.Go(func() {
		for retry.Sleep(s.term.Context, pause) {
			step(s.term.Context)
		}
	})
}

// change commits any number of changes. After an error, the first ones may be committed.
func (s *Store) change(changes ...registry.ItemChange) error {
	return items.Table{Change: s.term.Change}.ChangeInBatches(s.term.Context, changes)
}

// isCopying reports whether new files become copies.
func (s *Store) isCopying(ctx context.Context) (bool, error) {
	if Count(s.k.env.Items()) > 0 {
		return true, nil
	}
	members, err := s.k.members(ctx)
	return len(members) > 1, err
}

// String implements filestore.Store. With copies it is the same on every master.
func (s *Store) String() string {
	if copying, _ := s.isCopying(s.term.Context); copying {
		return "the masters' own directories"
	}
	return s.k.plain.String()
}

// inner returns a key without the cluster's directory.
func (s *Store) inner(key string) (string, error) {
	inner, ok := strings.CutPrefix(key, s.k.cluster()+"/")
	if !ok {
		return "", fmt.Errorf("key %q (allowed: one that begins with %s/)", key, s.k.cluster())
	}
	return inner, nil
}

// Put implements filestore.Store. It returns once a majority of the voters has flushed the file.
func (s *Store) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	inner, err := s.inner(key)
	if err != nil {
		return err
	}
	copying, err := s.isCopying(ctx)
	switch {
	case err != nil:
		return err
	case inner == fileserver.MarkerName && copying:
		return s.markWhole(ctx, false)
	case isArchived(inner) && !s.k.env.Enabled():
		return s.k.plain.Put(ctx, key, size, r)
	case copying:
		return s.putCopy(ctx, inner, size, r, registry.AnyVersion)
	}
	return s.putPlain(ctx, inner, size, r)
}

// putPlain stores a file of a sole master.
func (s *Store) putPlain(ctx context.Context, key string, size int64, r io.Reader) error {
	if whole, ok := s.k.env.Items().Get(stateKind, wholeKey); ok { // there were several masters, and no files
		if err := fileserver.WriteMarker(ctx, s.k.plain, s.k.cluster()); err != nil {
			return err
		}
		if err := s.change(items.Delete(whole)); err != nil && !items.Conflicts(err) {
			return err
		}
	}
	if err := s.k.plain.Put(ctx, s.k.cluster()+"/"+key, size, r); err != nil {
		return err
	}

	// Masters may have joined meanwhile, and the conversion may have ended without this file.
	if copying, err := s.isCopying(ctx); err != nil || !copying || key == fileserver.MarkerName {
		return err
	}
	return s.convertFile(ctx, here, plainFile{Key: key, Size: size})
}

// Get implements filestore.Store.
func (s *Store) Get(ctx context.Context, key string, offset int64) (content io.ReadCloser, err error) {
	if offset < 0 {
		return nil, fmt.Errorf("offset %d (allowed: from 0)", offset)
	}
	err = s.find(ctx, key, func(c copyfile.Copy) error {
		r := s.k.newReader(ctx, c, min(offset, c.Size))
		if err := r.connect(); err != nil {
			_ = r.Close()
			return err
		}
		content = r
		if r.file != nil {
			content = localReader{r}
		}
		return nil
	}, func() (err error) {
		content, err = s.k.plain.Get(ctx, key, offset)
		return err
	})
	return content, err
}

// Size implements filestore.Store. A lost file is missing, so that an upload replaces it.
func (s *Store) Size(ctx context.Context, key string) (size int64, err error) {
	err = s.find(ctx, key, func(c copyfile.Copy) error {
		size = c.Size
		return s.k.locate(ctx, c)
	}, func() (err error) {
		if s.isMarker(key) && isWhole(s.k.env.Items()) {
			size = 1
			return nil
		}
		size, err = s.k.plain.Size(ctx, key)
		return err
	})
	return size, err
}

func (s *Store) isMarker(key string) bool { return key == s.k.cluster()+"/"+fileserver.MarkerName }

// locate returns nil if some master has a copy.
func (k *Keeper) locate(ctx context.Context, c copyfile.Copy) error {
	if errors.Is(k.gapState(c).failure, errLost) { // its files may be there, but damaged
		return errLost
	}
	return k.readThrough(ctx, c, c.Size)
}

// find calls useCopy or usePlain for a key. It repeats that if the file was missing because it has
// just been replaced or converted.
func (s *Store) find(ctx context.Context, key string, useCopy func(copyfile.Copy) error, usePlain func() error) error {
	inner, err := s.inner(key)
	if err != nil {
		return err
	}
	for {
		before := s.k.env.Items()
		c, it := lookup(before, inner)
		if it == nil {
			err = usePlain()
		} else if err = useCopy(c); errors.Is(err, errLost) {
			s.rescue(ctx, c)
			err = usePlain() // a restore may have brought it back
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}

		after := s.k.env.Items()
		if now, _ := lookup(after, inner); now == c && isWhole(before) == isWhole(after) {
			return err
		}
	}
}

// Delete implements filestore.Store.
func (s *Store) Delete(ctx context.Context, key string) error {
	inner, err := s.inner(key)
	if err != nil {
		return err
	}
	if err := s.k.plain.Delete(ctx, key); err != nil {
		return err
	}
	if _, it := lookup(s.k.env.Items(), inner); it == nil {
		return nil
	}
	return s.change(registry.ItemChange{Kind: copyKind, Key: inner, Version: registry.AnyVersion})
}

// List implements filestore.Store. It includes lost files, so that they are collected like others.
func (s *Store) List(ctx context.Context, prefix string, found func(key string, size int64)) error {
	root := s.k.cluster() + "/"
	if prefix == "" {
		prefix = root
	}
	inner, err := s.inner(prefix)
	if err != nil {
		return err
	}

	// Plain files come first, so that none escapes both listings by being converted.
	plain := map[string]int64{}
	if err := s.k.plain.List(ctx, prefix, func(key string, size int64) { plain[key] = size }); err != nil {
		return err
	}
	for c := range named(s.k.env.Items()) {
		if strings.HasPrefix(c.Key, inner) {
			delete(plain, root+c.Key)
			found(root+c.Key, c.Size)
		}
	}
	for key, size := range plain {
		found(key, size)
	}
	return nil
}

// Prepare is fileserver.Config.Prepare.
func (s *Store) Prepare(ctx context.Context, resume bool) error {
	copying, err := s.isCopying(ctx)
	switch {
	case err != nil || !copying:
	case s.k.env.Shared != nil:
		err = s.finishMove(ctx, resume)
	case resume:
		err = s.markWhole(ctx, true)
	default:
		_, err = s.checkHolders(ctx, false)
	}
	if err != nil || !resume {
		return err
	}
	return s.giveUpLost(ctx)
}
