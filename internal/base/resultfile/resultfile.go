// Package resultfile writes and reads the files in a sandbox through which a function hands its
// result and its progress to the slave.
package resultfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// MaxSize is the most bytes that a result or a progress report may have.
const MaxSize = 62 << 10

// The files in the sandbox end with the container's ID, because a later task with the same ID reuses
// the sandbox.
const (
	resultFile   = ".meros-result-"
	progressFile = ".meros-progress-"
)

// Pending stands in the result file from Task.RequireResult until Task.SetResult.
const Pending = "\x00meros: result pending\x00"

// ErrResultMissing means that a task called RequireResult and then did not call SetResult.
var ErrResultMissing = errors.New("the function ended without its result")

// WriteResult stores a container's result.
func WriteResult(sandbox, container string, data []byte) error {
	return store(sandbox, resultFile+container, data, writeInPlace)
}

// WriteProgress stores a container's progress.
func WriteProgress(sandbox, container string, data []byte) error {
	return store(sandbox, progressFile+container, data, replace)
}

func store(sandbox, name string, data []byte, write func(path string, data []byte) error) error {
	if len(data) > MaxSize {
		return fmt.Errorf("it has %d bytes (allowed: at most %d)", len(data), MaxSize)
	}
	path := filepath.Join(sandbox, name)
	err := write(path, data)
	if errors.Is(err, fs.ErrPermission) {
		// The task's user may not search a directory above the work directory, such as /root.
		dir, _ := os.Getwd()
		if near, relErr := filepath.Rel(dir, path); relErr == nil {
			err = write(near, data)
		}
	}
	return err
}

// replace never lets the slave read half a file.
func replace(path string, data []byte) error {
	if err := writeInPlace(path+".new", data); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// writeInPlace is os.WriteFile without emptying the file first, after which ext4 would flush it to
// the disk when it is closed.
func writeInPlace(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Truncate(int64(len(data))), f.Close())
}

// ReadResult returns the result of a container that has ended, or nil if it set none.
func ReadResult(sandbox, container string) ([]byte, error) {
	data, err := read(sandbox, resultFile+container)
	if string(data) == Pending {
		return nil, ErrResultMissing
	}
	return data, err
}

// ReadProgress returns the latest progress of a container, or nil if it set none.
func ReadProgress(sandbox, container string) ([]byte, error) {
	return read(sandbox, progressFile+container)
}

// read reads only a regular file of the sandbox's owner and follows no link, because the task
// controls the sandbox and the caller may be root.
func read(sandbox, name string) ([]byte, error) {
	f, err := os.OpenFile(filepath.Join(sandbox, name), os.O_RDONLY|plainFileOnly, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	file, err := f.Stat()
	if err != nil {
		return nil, err
	}
	dir, err := os.Lstat(sandbox)
	if err != nil {
		return nil, err
	}
	if !file.Mode().IsRegular() || !sameOwner(file, dir) {
		return nil, fmt.Errorf("%s is not a regular file of the sandbox's owner", f.Name())
	}
	data, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MaxSize {
		return nil, fmt.Errorf("%s has %d bytes (allowed: at most %d)", f.Name(), file.Size(), MaxSize)
	}
	return data, nil
}
