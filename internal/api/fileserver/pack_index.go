package fileserver

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/master/filestore"
)

// The key of a pack is CLUSTER/SPACE/packs/RANDOM.pack.
const packsDir, packSuffix = "packs/", ".pack"

// Any request for a missing file causes a rescan, so each is followed by a pause of several times its length.
const scanPauseFactor, maxScanPause = 9, 5 * time.Second

// A packedStore finds files by their keys, whether they are loose or in a pack. A pack keeps its name
// for life and only loses files, so a copy of a running store has every file that stayed in use.
type packedStore struct {
	store        filestore.Store
	needsReserve bool // uploads can fill the disk; see reserveName
	// changing is held from reading or writing a pack until the index has the result.
	changing turn

	rescanning chan struct{}    // a lock whose waiters can give up
	scans      atomic.Int64     // how many rescans have begun
	lastScan   map[string]int64 // the number of the last whole one, by directory; guarded by rescanning
	nextScan   time.Time        // the earliest; guarded by rescanning

	mu      sync.Mutex
	files   map[fileID]packedFile
	lengths map[string]int64 // of the packs whose files are all indexed
}

// A turn is a mutex for work that waits for other masters. Unlike sync.Mutex, it lets virtual time pass.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// A fileID is a file's key in less memory.
type fileID struct {
	dir string // of its space, with a final slash
	sum digest
}

// idOf returns the zero value, which no pack has, for a key that ends in no digest.
func idOf(key string) fileID {
	dir, name := path.Split(key)
	sum, err := hex.DecodeString(name)
	if err != nil || len(sum) != len(digest{}) {
		return fileID{}
	}
	return fileID{dir, digest(sum)}
}

func (id fileID) key() string { return id.dir + hex.EncodeToString(id.sum[:]) }

// A packedFile has no offset, because a deposed leader may still rewrite its pack.
type packedFile struct {
	pack       string // the pack's key; empty for a loose file
	packLength int64
	size       int64
}

// spaceDirOf returns the directory of a pack's space, and whether the key is that of a pack.
func spaceDirOf(key string) (dir string, isPack bool) {
	dir, _ = path.Split(key)
	dir, isPack = strings.CutSuffix(dir, packsDir)
	return dir, isPack && strings.Count(dir, "/") == 2 && strings.HasSuffix(key, packSuffix)
}

func newPackedStore(store filestore.Store) *packedStore {
	return &packedStore{
		store:      store,
		changing:   make(turn, 1),
		rescanning: make(chan struct{}, 1),
		lastScan:   map[string]int64{},
		files:      map[fileID]packedFile{},
		lengths:    map[string]int64{},
	}
}

func (p *packedStore) lookup(id fileID) packedFile {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.files[id]
}

// forget records that a pack does not yield a file. The next rescan reads that pack, in case it is back.
func (p *packedStore) forget(id fileID, pack string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.lengths, pack)
	if p.files[id].pack == pack {
		delete(p.files, id)
	}
}

// load adds the files of a pack to the index, and returns them. The caller holds changing.
func (p *packedStore) load(ctx context.Context, key string) (map[digest]extent, error) {
	pack, err := openPack(ctx, p.store, key)
	if err != nil {
		return nil, err
	}
	pack.close()
	dir, _ := spaceDirOf(key)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lengths[key] = pack.data.Size()
	for sum, at := range pack.extents {
		id := fileID{dir, sum}
		if other := p.files[id].pack; other != key {
			delete(p.lengths, other) // so that a rescan finds its copy if this one is lost
		}
		p.files[id] = packedFile{key, pack.data.Size(), at.size}
	}
	return pack.extents, nil
}

// reload is load for a pack that another master may have written.
func (p *packedStore) reload(ctx context.Context, key string) (map[digest]extent, error) {
	p.changing.Lock()
	defer p.changing.Unlock()
	return p.load(ctx, key)
}

// A listing is the files below a prefix.
type listing struct {
	sizes      map[string]int64 // of loose and packed files, by key
	packs      []string
	unreadable map[string]error // by pack; their files are unknown
}

// list reads the header of every pack, and updates the index.
func (p *packedStore) list(ctx context.Context, prefix string) (listing, error) {
	l := listing{sizes: map[string]int64{}, unreadable: map[string]error{}}
	err := p.store.List(ctx, prefix, func(key string, size int64) {
		if _, isPack := spaceDirOf(key); isPack {
			l.packs = append(l.packs, key)
		} else {
			l.sizes[key] = size
		}
	})
	if err != nil {
		return l, err
	}
	for _, key := range l.packs {
		extents, err := p.reload(ctx, key)
		if ctx.Err() != nil {
			return l, ctx.Err()
		}
		if shareddir.IsSilent(err) { // no fault of this pack
			return l, err
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.unreadable[key] = err
		}
		dir, _ := spaceDirOf(key)
		for sum, at := range extents {
			l.sizes[fileID{dir, sum}.key()] = at.size
		}
	}
	return l, nil
}

// rescan indexes the packs of a space that are new or changed: a deposed leader may have written one
// since the last listing, or an operator restored one. Callers that wait together share a scan.
func (p *packedStore) rescan(ctx context.Context, dir string) error {
	arrived := p.scans.Load()
	select {
	case p.rescanning <- struct{}{}:
		defer func() { <-p.rescanning }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if p.lastScan[dir] > arrived {
		return nil
	}
	select {
	case <-time.After(time.Until(p.nextScan)):
	case <-ctx.Done():
		return ctx.Err()
	}
	began := time.Now()
	defer func() { p.nextScan = time.Now().Add(min(scanPauseFactor*time.Since(began), maxScanPause)) }()
	scan := p.scans.Add(1)
	var unknown []string
	err := p.store.List(ctx, dir+packsDir, func(key string, size int64) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if _, isPack := spaceDirOf(key); isPack && p.lengths[key] != size {
			unknown = append(unknown, key)
		}
	})
	if err != nil {
		return err
	}
	for _, key := range unknown {
		if _, failed := p.reload(ctx, key); failed != nil && !isLost(failed) {
			err = failed
		}
	}
	if err == nil {
		p.lastScan[dir] = scan
	}
	return err
}
