// Package logfile appends lines to a file and rotates it by size. It serves the audit log and
// Chronos' history.
package logfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// A File is a log whose older parts are PATH.1, PATH.2 and so on, newest first. It is not safe
// for concurrent use.
type File struct {
	path    string
	maxSize int64
	keep    int

	file *os.File // nil after a failure to rotate or open it
	size int64
	torn bool // the file does not end with a newline
}

// Open opens a log for appending, and creates it with mode 0600 if necessary. The path must name
// a regular file, because rotation renames it. A symbolic link stays, and its target is rotated.
func Open(path string, maxSize int64, keep int) (*File, error) {
	f := &File{path: path, maxSize: maxSize, keep: keep}
	if err := f.open(); err != nil {
		return nil, err
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		f.path = target
	}
	return f, nil
}

func (f *File) open() error {
	file, err := os.OpenFile(f.path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a regular file", f.path)
	}
	if err != nil {
		_ = file.Close()
		return err
	}
	last := []byte{'\n'}
	_, _ = file.ReadAt(last, max(info.Size()-1, 0))
	f.file, f.size, f.torn = file, info.Size(), last[0] != '\n'
	return nil
}

// WriteLine appends a line and its newline, without waiting for the disk.
func (f *File) WriteLine(line []byte) error {
	line = append(line, '\n')
	if f.file == nil {
		if err := f.open(); err != nil {
			return err
		}
	}
	if f.size > 0 && f.size+int64(len(line)) > f.maxSize {
		if err := f.rotate(); err != nil {
			return err
		}
	}
	if f.torn {
		line = append([]byte{'\n'}, line...)
	}
	n, err := f.file.Write(line)
	if f.size += int64(n); n > 0 {
		f.torn = line[n-1] != '\n'
	}
	return err
}

func (f *File) rotate() error {
	_ = f.file.Close() // Windows cannot rename an open file
	f.file = nil
	name := func(i int) string {
		if i == 0 {
			return f.path
		}
		return f.path + "." + strconv.Itoa(i)
	}
	// Shifting only up to the first gap keeps a rotation that fails repeatedly from eating old files.
	gap := 1
	for ; gap < f.keep; gap++ {
		if _, err := os.Lstat(name(gap)); err != nil {
			break
		}
	}
	for i := gap; i > 0; i-- {
		if err := os.Rename(name(i-1), name(i)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return f.open()
}

// Close flushes the file to disk and closes it.
func (f *File) Close() error {
	file := f.file
	if file == nil {
		return nil
	}
	f.file = nil
	return errors.Join(file.Sync(), file.Close())
}
