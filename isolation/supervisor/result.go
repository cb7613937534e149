package supervisor

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// MaxResult is the most bytes that Task.SetResult accepts.
const MaxResult = 62 << 10

// resultFile is named after the container, because a later task with the same ID reuses the sandbox.
func resultFile(sandbox, container string) string {
	return filepath.Join(sandbox, ".meros-result-"+container)
}

// SetResult stores up to MaxResult bytes, which the framework receives as the Data of the task's
// last status, however the task ends. A later call replaces them.
func (t Task) SetResult(data []byte) error {
	if len(data) > MaxResult {
		return fmt.Errorf("set result: it has %d bytes (allowed: at most %d)", len(data), MaxResult)
	}
	// t.Sandbox is the working directory, which Task.WorkingDir may have moved.
	path := resultFile(cmp.Or(os.Getenv("MESOS_SANDBOX"), t.Sandbox), t.Container)
	err := writeInPlace(path, data)
	if errors.Is(err, fs.ErrPermission) {
		// The task's user may not search a directory above the work directory, such as /root.
		dir, _ := os.Getwd()
		if near, relErr := filepath.Rel(dir, path); relErr == nil {
			err = writeInPlace(near, data)
		}
	}
	if err != nil {
		return fmt.Errorf("set result: %w", err)
	}
	return nil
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

// ErrResultMissing means that a task called RequireResult and then did not call SetResult.
var ErrResultMissing = errors.New("the function ended without its result")

// pendingResult stands in the result file from RequireResult until SetResult.
const pendingResult = "\x00meros: result pending\x00"

// RequireResult makes the task fail if its process exits before the next SetResult, even with
// status 0, as it does when the function calls os.Exit(0).
func (t Task) RequireResult() error { return t.SetResult([]byte(pendingResult)) }

// ReadResult returns the result of a container that has ended, or nil if it set none. The task
// controls the sandbox and the caller may be root, so only a regular file of the sandbox's owner is
// read, and no link is followed.
func ReadResult(sandbox, container string) ([]byte, error) {
	f, err := os.OpenFile(resultFile(sandbox, container), os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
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
	if !file.Mode().IsRegular() || file.Sys().(*syscall.Stat_t).Uid != dir.Sys().(*syscall.Stat_t).Uid {
		return nil, fmt.Errorf("%s is not a regular file of the sandbox's owner", f.Name())
	}
	data, err := io.ReadAll(io.LimitReader(f, MaxResult+1))
	if err != nil {
		return nil, err
	}
	if len(data) > MaxResult {
		return nil, fmt.Errorf("%s has %d bytes (allowed: at most %d)", f.Name(), file.Size(), MaxResult)
	}
	if string(data) == pendingResult {
		return nil, ErrResultMissing
	}
	return data, nil
}
