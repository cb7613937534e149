// Package filestore holds the files that jobs take and return; see docs/files.md. A [Store] is a
// directory, or a bucket from package s3. Pass it in master.Config.Files.
package filestore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/proto/files"
)

// A Store keeps immutable files by key, which is a relative path with slashes. It is safe for
// concurrent use. The error for a key that it does not have matches fs.ErrNotExist.
type Store interface {
	// Put stores the size bytes of r, durably and whole, or nothing if r fails.
	Put(ctx context.Context, key string, size int64, r io.Reader) error
	// Get returns a file's content from an offset within it.
	Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error)
	// Size returns a file's length.
	Size(ctx context.Context, key string) (int64, error)
	// Delete succeeds also if there is no such file.
	Delete(ctx context.Context, key string) error
	// List reports the files whose keys begin with prefix, which is empty or ends with a slash.
	List(ctx context.Context, prefix string, found func(key string, size int64)) error
	// String says where the files are, without credentials.
	String() string
}

// ErrArchived is matched by the error of Get for a file in cold storage, such as S3 Glacier.
var ErrArchived = errors.New("it is archived, and can be read only after the bucket has restored it")

// Dir is a Store in a directory. Several masters need one that they share, as over NFS.
type Dir string

const (
	partial = ".partial-"
	// abandonedAfter is longer than an upload may stall. If one is removed nevertheless, it is repeated.
	abandonedAfter = time.Minute
	// syncEvery keeps a large flush from holding up the master's log, which may be on the same disk.
	syncEvery = 16 << 20
)

func (d Dir) path(key string) string { return filepath.Join(string(d), filepath.FromSlash(key)) }

// String implements Store.
func (d Dir) String() string { return string(d) }

// Put implements Store.
func (d Dir) Put(_ context.Context, key string, _ int64, r io.Reader) error {
	dir := filepath.Dir(d.path(key))
	if err := makeDirs(dir); err != nil {
		return err
	}
	options := osfile.ReplaceOptions{Temp: filepath.Join(dir, partial), Unique: true}
	return osfile.Replace(d.path(key), options, func(f *os.File) error {
		w := &syncingWriter{f: f}
		_, err := files.Copy(w, r)
		w.syncing.Wait()
		return cmp.Or(err, w.err)
	})
}

// A syncingWriter flushes what it has written while it writes the next part.
type syncingWriter struct {
	f        *os.File
	unsynced int
	syncing  sync.WaitGroup
	err      error // of the last flush; the kernel reports a failure only once
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	if w.unsynced >= syncEvery {
		if w.syncing.Wait(); w.err != nil {
			return 0, w.err
		}
		w.unsynced = 0
		w.syncing.Go(func() { w.err = w.f.Sync() })
	}
	w.unsynced += len(p)
	return w.f.Write(p)
}

// makeDirs is a durable os.MkdirAll.
func makeDirs(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || parent == dir {
		return err
	}
	if err := makeDirs(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return osfile.SyncDir(parent)
}

// Get implements Store.
func (d Dir) Get(_ context.Context, key string, offset int64) (io.ReadCloser, error) {
	f, err := os.Open(d.path(key))
	if err != nil {
		return nil, err
	}
	if offset == 0 {
		return f, nil
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Size implements Store.
func (d Dir) Size(_ context.Context, key string) (int64, error) {
	info, err := os.Stat(d.path(key))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Delete implements Store.
func (d Dir) Delete(_ context.Context, key string) error {
	if err := os.Remove(d.path(key)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// List implements Store. It also removes what a crash has left of uploads.
func (d Dir) List(ctx context.Context, prefix string, found func(key string, size int64)) error {
	return fs.WalkDir(os.DirFS(d.path(prefix)), ".", func(name string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && e.Type().IsRegular() {
			info, err = e.Info()
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case info == nil:
		case !strings.HasPrefix(e.Name(), partial):
			found(prefix+name, info.Size())
		case time.Since(info.ModTime()) > abandonedAfter:
			_ = os.Remove(d.path(prefix + name)) // or the next time
		}
		return ctx.Err()
	})
}
