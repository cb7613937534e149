package fileserver

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"syscall"

	"github.com/meros-project/meros/internal/base/shareddir"
	"github.com/meros-project/meros/master/filestore"
)

// A packReader reads the header and the contents of one version of a pack, even if that is replaced.
type packReader struct {
	key     string
	source  io.Closer
	data    *io.SectionReader
	extents map[digest]extent
}

// isLost tells a pack or a file that is gone from a store that fails.
func isLost(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, errDamagedPack) }

func openPack(ctx context.Context, store filestore.Store, key string) (*packReader, error) {
	pack, err := openPackOnce(ctx, store, key)
	if errors.Is(err, syscall.ESTALE) { // it was replaced over NFS
		return openPackOnce(ctx, store, key)
	}
	return pack, err
}

func openPackOnce(ctx context.Context, store filestore.Store, key string) (*packReader, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	source, err := store.Get(ctx, key, 0)
	if err != nil {
		return nil, err
	}
	pack := &packReader{key: key, source: source}
	pack.data, err = randomAccess(source)
	if err == nil {
		pack.extents, err = readPackHeader(pack.data)
	}
	if err != nil {
		pack.close()
		return nil, err
	}
	return pack, nil
}

// randomAccess reads a pack into memory unless it is a file. A directory may have been copied to a bucket.
func randomAccess(r io.Reader) (*io.SectionReader, error) {
	f, isFile := r.(interface {
		io.ReaderAt
		Size() int64
	})
	if isFile {
		return io.NewSectionReader(f, 0, f.Size()), nil
	}
	data, err := io.ReadAll(io.LimitReader(r, int64(maxPackBytes)))
	return io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), err
}

func (r *packReader) close() {
	if r != nil {
		_ = r.source.Close()
	}
}

// file returns a reader that is valid until close.
func (r *packReader) file(sum digest) (io.Reader, error) {
	at, ok := r.extents[sum]
	if !ok {
		return nil, fs.ErrNotExist
	}
	return io.NewSectionReader(r.data, at.offset, at.size), nil
}

func (r *packReader) readFile(sum digest) ([]byte, error) {
	from, err := r.file(sum)
	if err != nil {
		return nil, err
	}
	data := make([]byte, r.extents[sum].size)
	_, err = io.ReadFull(from, data)
	return data, err
}

// readPacked returns fs.ErrNotExist unless a file is in the pack that the index names.
func (p *packedStore) readPacked(ctx context.Context, id fileID) (data []byte, err error) {
	key := p.lookup(id).pack
	if key == "" {
		return nil, fs.ErrNotExist
	}
	pack, err := openPack(ctx, p.store, key)
	if err == nil {
		data, err = pack.readFile(id.sum)
		pack.close()
	}
	if err != nil && ctx.Err() == nil && !shareddir.IsSilent(err) { // the next request finds another copy, or this one by a rescan
		p.forget(id, key)
	}
	if isLost(err) {
		return nil, fs.ErrNotExist
	}
	return data, err
}

// packedSize is the length of what readPacked returns. It opens a pack only if that has changed.
func (p *packedStore) packedSize(ctx context.Context, id fileID) (int64, error) {
	if f := p.lookup(id); f.pack != "" {
		if length, err := p.store.Size(ctx, f.pack); err == nil && length == f.packLength {
			return f.size, nil
		}
	}
	data, err := p.readPacked(ctx, id)
	return int64(len(data)), err
}

// size is filestore.Store.Size.
func (p *packedStore) size(ctx context.Context, key string) (int64, error) {
	size, err := p.packedSize(ctx, idOf(key))
	if errors.Is(err, fs.ErrNotExist) {
		return p.store.Size(ctx, key)
	}
	return size, err
}

// get is filestore.Store.Get.
func (p *packedStore) get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	data, err := p.readPacked(ctx, idOf(key))
	if errors.Is(err, fs.ErrNotExist) {
		return p.store.Get(ctx, key, offset)
	} else if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(data[min(offset, int64(len(data))):])), nil
}

// A batchReader reads small files, and keeps the pack of the last one open for the next.
type batchReader struct {
	from *packedStore
	last *packReader // may be nil
}

func (r *batchReader) readFull(ctx context.Context, key string, into []byte) error {
	content, err := r.open(ctx, key)
	if err != nil {
		return err
	}
	defer content.Close()
	_, err = io.ReadFull(content, into)
	return err
}

func (r *batchReader) open(ctx context.Context, key string) (_ io.ReadCloser, err error) {
	id := idOf(key)
	pack := r.from.lookup(id).pack
	if pack == "" {
		return r.from.store.Get(ctx, key, 0)
	}
	if r.last == nil || r.last.key != pack {
		r.close()
		r.last, err = openPack(ctx, r.from.store, pack)
		if err != nil {
			return nil, err
		}
	}
	content, err := r.last.file(id.sum)
	return io.NopCloser(content), err
}

func (r *batchReader) close() { r.last.close() }
