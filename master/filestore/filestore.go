// Package filestore holds the files that jobs take and return; see docs/files.md. A [Store] is a
// directory, or a bucket from package s3. Pass it in master.Config.Files.
//
// Slaves and clients download files of 1 MiB or more straight from a bucket, or through the leader
// if they cannot reach the bucket.
package filestore

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/internal/base/silence"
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
//
// If the directory stops answering, a call fails when its context ends, or after a minute without
// progress (Put and Delete: two). The context of Get also ends the reads of its result. A Put or
// Delete that has failed in this way may still take effect; until that is known, this process's other
// calls on the key wait. At most 256 calls use one directory at once.
type Dir string

const (
	partial = ".partial-"
	// abandonedAfter is longer than an upload may stall. If one is removed nevertheless, it is repeated.
	abandonedAfter = time.Minute
	// syncEvery keeps a large flush from holding up the master's log, which may be on the same disk.
	syncEvery = 16 << 20
	// listBatch is how many entries of a directory one file call reads.
	listBatch = 256
)

func (d Dir) path(key string) string { return filepath.Join(string(d), filepath.FromSlash(key)) }

// String implements Store.
func (d Dir) String() string { return string(d) }

// Put implements Store.
func (d Dir) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	// Only this goroutine may read r, since the one that writes can outlive the call.
	content, feed := io.Pipe()
	defer feed.CloseWithError(io.ErrUnexpectedEOF) // if r panics

	written := make(chan error, 1)
	go func() {
		written <- shareddir.Change(ctx, string(d), key, func(ctx context.Context) error {
			defer context.AfterFunc(ctx, func() { feed.CloseWithError(ctx.Err()) })()
			return d.write(ctx, key, size, content)
		})
		content.Close()
	}()

	_, err := files.Copy(feed, r)
	feed.CloseWithError(err)
	return <-written
}

func (d Dir) write(ctx context.Context, key string, size int64, content io.Reader) error {
	dir := filepath.Dir(d.path(key))
	if err := makeDirs(dir); err != nil {
		return err
	}

	options := osfile.ReplaceOptions{Temp: filepath.Join(dir, partial), Unique: true, Flush: osfile.FlushNothing}
	err := osfile.Replace(d.path(key), options, func(f *os.File) error {
		w := &syncingWriter{f: f}
		buffer := make([]byte, min(max(size, 4<<10), 256<<10))
		_, err := io.CopyBuffer(w, upload{ctx, content}, buffer)
		w.syncing.Wait()
		if err := cmp.Or(err, w.err); err != nil {
			return err
		}

		if err := f.Sync(); err != nil {
			return err
		}
		return ctx.Err() // a flush that returns late must not replace what a later leader has written
	})
	if err != nil {
		return err
	}
	return osfile.SyncDir(dir)
}

// An upload is the content of a Put. Waiting for it is no silence of the directory.
type upload struct {
	ctx     context.Context
	content io.Reader
}

func (u upload) Read(p []byte) (int, error) {
	silence.Progress(u.ctx)
	defer silence.PauseInnermost(u.ctx)()
	return u.content.Read(p)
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
func (d Dir) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	f, err := shareddir.Open(ctx, string(d), key, offset)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Size implements Store.
func (d Dir) Size(ctx context.Context, key string) (int64, error) {
	info, err := shareddir.Read(ctx, string(d), key, func(context.Context) (fs.FileInfo, error) { return os.Stat(d.path(key)) })
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Delete implements Store.
func (d Dir) Delete(ctx context.Context, key string) error {
	err := shareddir.Change(ctx, string(d), key, func(context.Context) error { return os.Remove(d.path(key)) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// List implements Store. It also removes what a crash has left of uploads.
func (d Dir) List(ctx context.Context, prefix string, found func(key string, size int64)) error {
	entries, err := shareddir.Read(ctx, string(d), prefix, func(ctx context.Context) ([]fs.DirEntry, error) {
		return readDir(ctx, d.path(prefix))
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	for batch := range slices.Chunk(entries, listBatch) {
		sizes, err := shareddir.Do(ctx, string(d), func(ctx context.Context) (map[string]int64, error) {
			return d.sizesOf(ctx, prefix, batch)
		})
		if err != nil {
			return err
		}

		for _, e := range batch {
			if size, isWhole := sizes[e.Name()]; isWhole {
				found(prefix+e.Name(), size)
			} else if e.IsDir() {
				err = d.List(ctx, prefix+e.Name()+"/", found)
			}
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// readDir is os.ReadDir, but reports its progress.
func readDir(ctx context.Context, path string) (entries []fs.DirEntry, err error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	for err == nil {
		var batch []fs.DirEntry
		batch, err = dir.ReadDir(listBatch)
		entries = append(entries, batch...)
		err = cmp.Or(err, ctx.Err())
		silence.Progress(ctx)
	}
	if err != io.EOF {
		return nil, err
	}

	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return entries, nil
}

// sizesOf returns the sizes of the whole files among entries, by name, and removes abandoned uploads.
func (d Dir) sizesOf(ctx context.Context, prefix string, entries []fs.DirEntry) (map[string]int64, error) {
	sizes := map[string]int64{}
	for _, e := range entries {
		if !e.Type().IsRegular() {
			continue
		}

		info, err := e.Info()
		switch err := cmp.Or(ctx.Err(), err); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return nil, err
		case !strings.HasPrefix(e.Name(), partial):
			sizes[e.Name()] = info.Size()
		case time.Since(info.ModTime()) > abandonedAfter:
			_ = os.Remove(d.path(prefix + e.Name())) // or the next time
		}
		silence.Progress(ctx)
	}
	return sizes, nil
}
