package filecopies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/meros-project/meros/internal/api/fileserver"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/copyfile"
)

const (
	partial = ".partial-"
	// flushEvery keeps a large flush from holding up the log, which is on the same disk.
	flushEvery = 16 << 20
)

var errNoRoom = fmt.Errorf("the log needs the rest of the disk: %w", syscall.ENOSPC)

func (k *Keeper) dir() string { return filepath.Join(k.env.Dir, copyfile.Dir, k.cluster()) }

func (k *Keeper) path(c copyfile.Copy) string { return filepath.Join(k.dir(), c.FileName()) }

// load reads the directory once. It precedes every write, so unfinished files are those of a crash.
func (k *Keeper) load() error {
	if k.scanned.Load() {
		return nil
	}
	k.scanning.Lock()
	defer k.scanning.Unlock()
	if k.scanned.Load() {
		return nil
	}

	if err := k.makeDir(); err != nil {
		return err
	}
	entries, err := os.ReadDir(k.dir())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if c, ok := copyfile.ParseFileName(e.Name()); ok {
			k.setHeld(c, k.statCopy(c) == nil)
		} else if strings.HasPrefix(e.Name(), partial) {
			_ = os.Remove(filepath.Join(k.dir(), e.Name())) // or at the next start
		}
	}

	// The last process may have ended between a rename and its flush.
	if err := osfile.SyncDir(k.dir()); err != nil {
		return err
	}
	k.scanned.Store(true)
	return nil
}

func (k *Keeper) makeDir() error {
	if err := os.MkdirAll(k.dir(), 0o700); err != nil {
		return err
	}
	_ = osfile.SyncDir(filepath.Dir(k.env.Dir)) // it need not be this user's
	return errors.Join(osfile.SyncDir(k.env.Dir), osfile.SyncDir(filepath.Dir(k.dir())))
}

// statCopy returns an error unless a copy's file has the right size.
func (k *Keeper) statCopy(c copyfile.Copy) error {
	info, err := os.Stat(k.path(c))
	if err == nil && info.Size() != c.StoredSize() {
		return copyfile.ErrDamaged
	}
	return err
}

// rescan finds the copies that were removed or cut short behind this master's back.
func (k *Keeper) rescan() {
	lacking := 0
	for _, c := range k.intactCopies(math.MaxInt) {
		switch err := k.statCopy(c); {
		case err == nil:
			continue
		case errors.Is(err, fs.ErrNotExist):
			k.forget(c)
		default:
			k.setHeld(c, false)
		}
		if current, _ := lookup(k.env.Items(), c.Key); current == c { // or this master has just removed it
			lacking++
		}
	}

	if lacking > 0 {
		k.env.Log.Error("copies of files are gone from the disk, or damaged; will fetch them from other masters", "dir", k.dir(), "copies", lacking)
		k.ready.reset()
	}
}

// failsSpotCheck notices a lost directory at once, however long a rescan takes.
func (k *Keeper) failsSpotCheck() bool {
	return slices.ContainsFunc(k.intactCopies(1), func(c copyfile.Copy) bool { return k.statCopy(c) != nil })
}

// intactCopies returns at most so many, in no fixed order.
func (k *Keeper) intactCopies(limit int) (list []copyfile.Copy) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for c, intact := range k.held {
		if len(list) == limit {
			break
		}
		if intact {
			list = append(list, c)
		}
	}
	return list
}

func (k *Keeper) hasIntact(c copyfile.Copy) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.held[c]
}

func (k *Keeper) setHeld(c copyfile.Copy, intact bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.held[c] = intact
	k.changed = true
	if intact {
		delete(k.gaps, c)
	}
}

// markDamaged has a copy fetched again. The file stays until then: its other blocks may be the last.
func (k *Keeper) markDamaged(c copyfile.Copy, err error) {
	if k.hasIntact(c) {
		k.env.Log.Error("found a damaged copy of a file; will fetch it from another master", "path", k.path(c), "err", err)
		k.setHeld(c, false)
	}
}

func (k *Keeper) forget(c copyfile.Copy) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, known := k.held[c]; known {
		delete(k.held, c)
		k.changed = true
	}
}

// remove needs no flush: a copy that returns is removed again.
func (k *Keeper) remove(c copyfile.Copy) {
	if err := os.Remove(k.path(c)); err == nil || errors.Is(err, fs.ErrNotExist) {
		k.forget(c)
	}
}

// room returns how many more bytes the directory may take, and how many the log keeps beyond that.
func (k *Keeper) room() (room, reserve int64) {
	free, total := k.env.Space(k.env.Dir)
	if total == 0 { // it may not exist yet
		free, total = k.env.Space(filepath.Dir(k.env.Dir))
	}
	if total == 0 {
		return math.MaxInt64 / 2, 0
	}
	reserve = fileserver.LogReserve(total)
	return free - reserve, reserve
}

// write returns nil once this master has flushed a copy. It does not read the content of one that it has.
func (k *Keeper) write(ctx context.Context, c copyfile.Copy, content io.Reader) error {
	if err := k.load(); err != nil {
		return err
	}
	end, err := k.beginWrite(ctx, c)
	if err != nil {
		return err
	}
	defer end()
	if k.hasIntact(c) {
		return nil
	}

	replace := func() error {
		options := osfile.ReplaceOptions{Temp: filepath.Join(k.dir(), partial+c.Name)}
		return osfile.Replace(k.path(c), options, func(f *os.File) error {
			return copyfile.Write(&flushingWriter{ctx: ctx, file: f}, c, 0, content)
		})
	}
	err = replace()
	if failed, ok := errors.AsType[*fs.PathError](err); ok && failed.Op == "open" && errors.Is(err, fs.ErrNotExist) {
		if err = k.makeDir(); err == nil { // it was removed by hand
			err = replace()
		}
	}
	if err == nil {
		k.setHeld(c, true)
	}
	return err
}

// beginWrite waits until nobody else writes a copy, and reserves its room.
func (k *Keeper) beginWrite(ctx context.Context, c copyfile.Copy) (end func(), err error) {
	for {
		room, reserve := k.room()
		if k.shrinks(c) { // or a full disk could never be freed
			room += reserve / 2
		}

		k.mu.Lock()
		other := k.writing[c]
		fits := k.held[c] || k.incoming+c.StoredSize() <= room
		if other == nil && fits {
			k.writing[c] = make(chan struct{})
			k.incoming += c.StoredSize()
		}
		k.mu.Unlock()

		switch {
		case other == nil && fits:
			return func() { k.endWrite(c) }, nil
		case other == nil:
			return nil, errNoRoom
		}
		select {
		case <-other:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (k *Keeper) endWrite(c copyfile.Copy) {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.writing[c])
	delete(k.writing, c)
	k.incoming -= c.StoredSize()
}

// shrinks reports whether a copy replaces a larger one of this master, as when a pack is rewritten.
func (k *Keeper) shrinks(c copyfile.Copy) bool {
	current, _ := lookup(k.env.Items(), c.Key)
	return current.Size > c.Size && k.hasIntact(current) || k.gapState(c).fallback.Size > c.Size
}

// A flushingWriter flushes a long file on the way, and ends with its context.
type flushingWriter struct {
	ctx       context.Context
	file      *os.File
	unflushed int
}

func (w *flushingWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	if w.unflushed >= flushEvery {
		if err := w.file.Sync(); err != nil {
			return 0, err
		}
		w.unflushed = 0
	}
	w.unflushed += len(p)
	return w.file.Write(p)
}
