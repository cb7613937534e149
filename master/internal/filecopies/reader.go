package filecopies

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/meros-project/meros/internal/storage/copyfile"
)

var (
	// errLacking is one master's definite answer that it has no such block.
	errLacking = errors.New("it has no intact copy")
	errLost    = fmt.Errorf("no master has an intact copy: %w", fs.ErrNotExist)
)

// here stands for this master among the addresses of sources.
const here = ""

// A reader returns a copy's content from this master's file or, where that fails, from another master.
// It needs no room on the disk. It is not safe for concurrent use.
type reader struct {
	k           *Keeper
	ctx         context.Context
	copy        copyfile.Copy
	offset, end int64
	file        *os.File // nil until it has been opened; it stays readable if the copy is removed

	source  string
	content *copyfile.Reader // nil between sources
	body    io.Closer        // of another master
	began   int64            // the offset at which source was connected
	// failed has the sources that could not give the byte at offset.
	failed map[string]error
}

func (k *Keeper) newReader(ctx context.Context, c copyfile.Copy, offset int64) *reader {
	return &reader{k: k, ctx: ctx, copy: c, offset: offset, end: c.Size, failed: map[string]error{}}
}

func (r *reader) Read(p []byte) (int, error) {
	for {
		if err := r.connect(); err != nil {
			return 0, err
		}
		n, err := r.content.Read(p)
		if err == nil || err == io.EOF {
			r.offset += int64(n)
			clear(r.failed)
			return n, err
		}

		// A source that broke off is asked again, because only that tells damage from a lost connection.
		if r.offset == r.began {
			r.failed[r.source] = fmt.Errorf("master %s: %w", r.source, err)
		}
		r.disconnect()
	}
}

// connect finds a source for the byte at offset. It returns errLost only if every member lacks it.
func (r *reader) connect() error {
	if err := r.ctx.Err(); err != nil || r.content != nil {
		return err
	}
	if r.try(here) {
		return nil
	}

	others, err := r.k.others(r.ctx)
	if err != nil {
		return err
	}
	for _, m := range others {
		if r.try(m.Address) {
			return nil
		}
	}

	for _, err := range r.failed {
		if !errors.Is(err, errLacking) {
			return fmt.Errorf("get a copy of the file: %w", err)
		}
	}
	r.k.recordFailure(r.copy, errLost, 0)
	return errLost
}

func (r *reader) try(source string) bool {
	if r.failed[source] != nil {
		return false
	}
	var err error
	if source == here {
		err = r.openHere()
	} else {
		err = r.openAt(source)
	}
	if err != nil {
		r.failed[source] = err
		return false
	}
	r.source, r.began = source, r.offset
	return true
}

func (r *reader) openHere() error {
	if r.file == nil {
		f, err := os.Open(r.k.path(r.copy))
		if errors.Is(err, fs.ErrNotExist) {
			r.k.forget(r.copy)
			return errLacking
		} else if err != nil {
			return err
		}
		r.file = f
	}

	blocks := io.NewSectionReader(r.file, r.copy.Position(r.offset), r.copy.StoredSize())
	content := copyfile.NewReader(r.copy, blocks, r.offset, r.end)
	if err := content.Check(); err != nil {
		content.Release()
		r.k.markDamaged(r.copy, err)
		return errLacking
	}
	r.content = content
	return nil
}

func (r *reader) openAt(address string) error {
	blocks, err := r.k.getBlocks(r.ctx, address, r.copy, r.offset)
	if err != nil {
		return err
	}
	r.content = copyfile.NewReader(r.copy, blocks, r.offset, r.end)
	r.body = blocks
	return nil
}

func (r *reader) disconnect() {
	if r.content != nil {
		r.content.Release()
	}
	if r.body != nil {
		_ = r.body.Close()
	}
	r.content, r.body = nil, nil
}

func (r *reader) Close() error {
	r.disconnect()
	if r.file != nil {
		_ = r.file.Close() // it was only read
	}
	return nil
}

// A localReader is a reader whose file is on this master. The file server then reads only the parts
// of a pack that it needs.
type localReader struct{ *reader }

// Size returns the length of the whole content.
func (r localReader) Size() int64 { return r.copy.Size }

func (r localReader) ReadAt(p []byte, offset int64) (int, error) {
	part := r.k.newReader(r.ctx, r.copy, offset)
	part.file = r.file
	part.end = offset + int64(len(p))
	defer part.disconnect()

	n, err := io.ReadFull(part, p)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}
