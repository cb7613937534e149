package filestore

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/internal/base/osfile"
)

// PutAll is Put for several small files, by key, which share the flushes of the file system's journal
// and of their directory. It has all of them open at once. After an error, some may be stored.
func (d Dir) PutAll(_ context.Context, contents map[string][]byte) error {
	written := map[string]*os.File{} // by final path, until it has that
	defer func() {
		for _, f := range written {
			_ = f.Close()
			_ = os.Remove(f.Name())
		}
	}()
	dirs := map[string]bool{}
	for key, data := range contents {
		path := d.path(key)
		dir := filepath.Dir(path)
		if !dirs[dir] {
			if err := makeDirs(dir); err != nil {
				return err
			}
			dirs[dir] = true
		}
		f, err := os.CreateTemp(dir, partial)
		if err != nil {
			return err
		}
		written[path] = f
		if _, err := f.Write(data); err != nil {
			return err
		}
	}
	for _, f := range written {
		startWriteback(f)
	}
	for _, f := range written {
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	for path, f := range written {
		if err := osfile.Rename(f.Name(), path); err != nil {
			return err
		}
		delete(written, path)
	}
	for dir := range dirs {
		if err := osfile.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
