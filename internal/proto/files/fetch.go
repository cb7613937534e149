package files

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

const partialMarker = ".meros-fetch-"

// Fetch downloads the entries that a user's directory lacks, and writes nothing unless all can be
// written. Planned learns how many files and bytes are to be received.
func (c *Client) Fetch(ctx context.Context, entries []Entry, dir string, overwrite bool, planned func(files int, bytes int64)) error {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	todo, err := planFetch(root, entries, overwrite)
	if err != nil {
		return err
	}
	var made, regular []Entry
	var size int64
	for _, e := range todo {
		if e.Ref != "" {
			regular = append(regular, e)
			size += e.Size()
			continue
		}
		made = append(made, e) // directories precede what is in them
		if err := errors.Join(root.MkdirAll(path.Dir(e.Path), 0o777), root.MkdirAll(e.Path, e.Mode|0o700)); err != nil {
			return err
		}
	}
	planned(len(regular), size)
	if err := c.Download(ctx, NoCache, root, regular, writeWhole); err != nil {
		return fmt.Errorf("download %w", err)
	}
	removePartials(root, entries)
	for _, e := range slices.Backward(made) { // they had to be writable until now
		info, err := root.Stat(e.Path)
		if lacks := 0o700 &^ e.Mode; err == nil && lacks != 0 {
			err = root.Chmod(e.Path, info.Mode()&^lacks)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// planFetch returns the entries that have to be written, or an error if another file is in the way of one.
func planFetch(root *os.Root, entries []Entry, overwrite bool) (todo []Entry, err error) {
	parents := parentCache{root: root}
	defer parents.close()
	absent := map[string]bool{}
	for _, e := range entries {
		var info fs.FileInfo
		err := fs.ErrNotExist
		t := Target{Entry: e}
		if !absent[path.Dir(e.Path)] {
			t.Dir, t.Name = parents.locate(e.Path)
			info, err = t.Dir.Lstat(t.Name)
		}
		isDir := e.Ref == ""
		switch {
		case errors.Is(err, fs.ErrNotExist):
			if isDir {
				absent[e.Path] = true
			}
		case err != nil:
			return nil, fmt.Errorf("%q in %s: %w; nothing was written", e.Path, root.Name(), cmp.Or(errors.Unwrap(err), err))
		case isDir != info.IsDir():
			return nil, fmt.Errorf("%q in %s: exists as another kind of file; nothing was written", e.Path, root.Name())
		case isDir, info.Mode().IsRegular() && hasContent(t):
			continue
		case !overwrite:
			return nil, fmt.Errorf("%q in %s: exists with other content; nothing was written; use --overwrite or another directory", e.Path, root.Name())
		}
		todo = append(todo, e)
	}
	return todo, nil
}

// partialPrefix begins the paths under which a file is downloaded. A dash and a random text follow.
func partialPrefix(name string) string {
	dir, base := path.Split(name)
	sum := sha256.Sum256([]byte(base))
	return dir + partialMarker + hex.EncodeToString(sum[:8])
}

// removePartials deletes what killed downloads have left of these files, which are whole now. It ignores
// errors, since the download has succeeded regardless.
func removePartials(root *os.Root, entries []Entry) {
	dirs, prefixes := map[string]bool{}, map[string]bool{}
	for _, e := range entries {
		dirs[path.Dir(e.Path)] = true
		prefixes[partialPrefix(e.Path)] = true
	}
	for dir := range dirs {
		f, err := root.Open(dir)
		if err != nil {
			continue
		}
		names, _ := f.Readdirnames(0)
		_ = f.Close()
		for _, name := range names {
			if i := strings.LastIndexByte(name, '-'); i > 0 && prefixes[path.Join(dir, name[:i])] {
				_ = root.Remove(path.Join(dir, name))
			}
		}
	}
}

func hasContent(t Target) bool {
	f, err := t.Dir.Open(t.Name)
	if err != nil {
		return false
	}
	defer f.Close()
	want, _ := Parse(t.Ref) // the tree is valid
	got, err := Hash(KindFile, io.LimitReader(f, want.Size+1))
	return err == nil && got == want.Content
}

// writeWhole gives a file its name only when it is whole.
func writeWhole(_ context.Context, t Target, from io.Reader) error {
	if t.data != nil && createWhole(t) {
		return nil
	}
	partial := partialPrefix(t.Name) + "-" + rand.Text()
	f, err := t.Dir.OpenFile(partial, CreateFlags, t.Mode)
	if errors.Is(err, fs.ErrNotExist) {
		if err = t.Dir.MkdirAll(path.Dir(t.Name), 0o777); err == nil {
			f, err = t.Dir.OpenFile(partial, CreateFlags, t.Mode)
		}
	}
	if err != nil {
		return err
	}
	_, err = Copy(f, from)
	if err = errors.Join(err, f.Close()); err == nil {
		if t.Modified != 0 {
			_ = t.Dir.Chtimes(partial, time.Time{}, time.Unix(0, t.Modified)) // not every file system allows it
		}
		err = t.Dir.Rename(partial, t.Name)
	}
	if err == nil {
		return nil
	}
	_ = t.Dir.Remove(partial)
	if hasContent(t) { // another fetch has finished first
		return nil
	}
	return err
}
