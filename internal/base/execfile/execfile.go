// Package execfile writes files that another process may run at once.
//
// Running a file fails with ETXTBSY while it is open for writing, and a child that any goroutine
// forks keeps a copy of every descriptor until it execs. So nothing forks while the file is open.
package execfile

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"
)

// partSize bounds one write, and so how long a fork waits.
const partSize = 4 << 20

// Create writes a new file with mode 0600. It calls finish once the file is whole and still open.
// finish must not start a process.
func Create(ctx context.Context, dir *os.Root, name string, from io.Reader, finish func(*os.File) error) error {
	p := program{dir: dir, name: name, finish: finish}
	if small, inMemory := from.(*bytes.Reader); inMemory && small.Len() < partSize {
		_, err := p.append(small)
		return err
	}

	_, isFile := from.(*os.File)
	var received bytes.Buffer
	for ctx.Err() == nil {
		part := io.LimitReader(from, partSize)
		if !isFile { // forks must not wait for the network
			if _, err := received.ReadFrom(part); err != nil {
				return err
			}
			part = &received
		}
		if last, err := p.append(part); last || err != nil {
			return err
		}
	}
	return ctx.Err()
}

type program struct {
	dir     *os.Root
	name    string
	finish  func(*os.File) error
	written fs.FileInfo // nil before the first part
}

func (p *program) append(part io.Reader) (last bool, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()

	flags := os.O_WRONLY | syscall.O_NONBLOCK // a FIFO in the file's place must not block
	if p.written == nil {
		flags |= os.O_CREATE | os.O_EXCL
	}
	f, err := p.dir.OpenFile(p.name, flags, 0o600)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := p.resume(f); err != nil {
		return false, err
	}

	n, err := io.Copy(f, part)
	if err != nil {
		return false, err
	}
	if n < partSize {
		return true, p.finish(f)
	}
	p.written, err = f.Stat()
	return false, err
}

// resume goes to the end of the earlier parts. The directory may belong to another user, who could
// have put something else in their place.
func (p *program) resume(f *os.File) error {
	if p.written == nil {
		return nil
	}
	opened, err := f.Stat()
	if err != nil {
		return err
	}
	if !os.SameFile(opened, p.written) || opened.Size() != p.written.Size() { // inode numbers are reused
		return fmt.Errorf("%q was changed while it was written", p.name)
	}
	_, err = f.Seek(0, io.SeekEnd) // O_APPEND would rule out copy_file_range
	return err
}
