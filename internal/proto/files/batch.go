package files

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"

	"github.com/meros-project/meros/offer"
)

// Small files travel in batches. A batch is only a shortcut: after any failure its files go one by one,
// which waits for the store and names the file at fault.
const (
	MaxSmallFile  = 64 << 10
	MaxBatchFiles = 128
	// MaxBatchBytes bounds the body of an upload, in which each file follows its size.
	MaxBatchBytes = 2 << 20
	sizeBytes     = 4 // big-endian
)

// batches groups the small items. Each of the others is a group of its own.
func batches[T any](items []T, sizeOf func(T) int64) (all [][]T) {
	var batch []T
	var total int64
	for _, item := range items {
		size := sizeOf(item)
		if size > MaxSmallFile {
			all = append(all, []T{item})
			continue
		}
		if len(batch) == MaxBatchFiles || total+sizeBytes+size > MaxBatchBytes {
			all = append(all, batch)
			batch, total = nil, 0
		}
		batch = append(batch, item)
		total += sizeBytes + size
	}
	if len(batch) > 0 {
		all = append(all, batch)
	}
	return all
}

// SplitBatch returns the files in the untrusted body of an upload.
func SplitBatch(body []byte) (contents [][]byte, err error) {
	for len(body) >= sizeBytes && len(contents) < MaxBatchFiles {
		size := int64(binary.BigEndian.Uint32(body))
		if size > MaxSmallFile || sizeBytes+size > int64(len(body)) {
			break
		}
		contents = append(contents, body[sizeBytes:sizeBytes+size])
		body = body[sizeBytes+size:]
	}
	if len(body) > 0 {
		return nil, fmt.Errorf("file %d of the batch: is malformed (allowed: %d files of up to %d bytes, each after its size in %d bytes)",
			len(contents)+1, MaxBatchFiles, MaxSmallFile, sizeBytes)
	}
	return contents, nil
}

func (c *Client) putBatch(ctx context.Context, s *Selection, batch []*source) error {
	size := 0
	for _, src := range batch {
		size += int(src.content.Size)
	}
	body := make([]byte, size+sizeBytes*len(batch))
	rest := body
	for _, src := range batch {
		binary.BigEndian.PutUint32(rest, uint32(src.content.Size))
		end := sizeBytes + src.content.Size
		err := s.read(ctx, src, func(r *io.SectionReader) error {
			_, err := io.ReadFull(r, rest[sizeBytes:end])
			return err
		})
		if err != nil {
			return err
		}
		rest = rest[end:]
	}
	var refs []offer.FileRef
	if err := c.exchange(ctx, http.MethodPut, "/batch", bytes.NewReader(body), int64(len(body)), &refs); err != nil {
		return err
	}
	if len(refs) != len(batch) {
		return errors.New("the file store's answer is incomplete")
	}
	for i, src := range batch {
		if ref, _ := Parse(refs[i]); ref.Content != src.content {
			return ErrDigest
		}
		src.Ref = refs[i]
	}
	c.report(size)
	return nil
}

// A Cache returns the size bytes that a key stands for, and calls open if it does not have them. A key
// is a reference, or like one a prefix, a colon and a name that suits a file.
type Cache func(ctx context.Context, key offer.FileRef, size int64, open func() (io.ReadCloser, error)) (io.ReadCloser, error)

// NoCache is a Cache that keeps nothing.
func NoCache(_ context.Context, _ offer.FileRef, _ int64, open func() (io.ReadCloser, error)) (io.ReadCloser, error) {
	return open()
}

// OpenCached is Open through a cache.
func (c *Client) OpenCached(ctx context.Context, cache Cache, text offer.FileRef) (io.ReadCloser, error) {
	ref, err := Parse(text)
	if err != nil {
		return nil, err
	}
	return cache(ctx, text, ref.Size, func() (io.ReadCloser, error) { return c.Open(ctx, text) })
}

// A Target is a file of a download, and the place to create it: Name in Dir stands for the entry's path.
type Target struct {
	Entry
	Dir  *os.Root
	Name string

	parents *parentCache // that Dir is from
	data    []byte       // the content, if it came in a batch
}

// Download passes the checked content of each file to write, a few at once. Its error begins with the
// path of the file that has failed.
func (c *Client) Download(ctx context.Context, cache Cache, root *os.Root, entries []Entry, write func(context.Context, Target, io.Reader) error) error {
	single := func(ctx context.Context, t Target) error {
		from, err := c.OpenCached(ctx, cache, t.Ref)
		if err != nil {
			return err
		}
		defer from.Close()
		return write(ctx, t, from)
	}
	// The kernel creates one file at a time in a directory, and threads that wait for it spin.
	var writing sync.Mutex
	return Each(ctx, batches(entries, Entry.Size), func(ctx context.Context, batch []Entry) (err error) {
		var contents [][]byte
		if len(batch) > 1 {
			contents, _ = c.readBatch(ctx, cache, batch)
		}
		if contents != nil {
			writing.Lock()
			defer writing.Unlock()
		}
		parents := parentCache{root: root}
		defer parents.close()
		for i, e := range batch {
			t := Target{Entry: e, parents: &parents}
			t.Dir, t.Name = parents.locate(e.Path)
			if contents != nil {
				t.data = contents[i]
				err = write(ctx, t, bytes.NewReader(t.data))
			} else {
				err = single(ctx, t)
			}
			if err != nil {
				return fmt.Errorf("%q: %w", e.Path, err)
			}
		}
		return nil
	})
}

// readBatch returns the contents of small files. The cache keeps them as one file, under a digest of
// all their references, so only who has those gets them.
func (c *Client) readBatch(ctx context.Context, cache Cache, batch []Entry) (contents [][]byte, err error) {
	texts, refs := make([]offer.FileRef, len(batch)), make([]Ref, len(batch))
	var size int64
	for i, e := range batch {
		texts[i] = e.Ref
		if refs[i], err = Parse(e.Ref); err != nil {
			return nil, err
		}
		size += refs[i].Size
	}
	data := make([]byte, size)
	rest := data
	for _, ref := range refs {
		contents = append(contents, rest[:ref.Size])
		rest = rest[ref.Size:]
	}
	request, _ := json.Marshal(texts) // plain data
	downloaded := false
	download := func() (io.ReadCloser, error) {
		resp, err := send(ctx, c.Transport, http.MethodPost, Path+"/batch", c.Header, bytes.NewReader(request), int64(len(request)))
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		if _, err := io.ReadFull(resp.Body, data); err != nil {
			return nil, err
		}
		for i, ref := range refs {
			if HashBytes(ref.Kind, contents[i]) != ref.Content {
				return nil, ErrDigest
			}
		}
		downloaded = true
		c.report(len(data))
		return io.NopCloser(bytes.NewReader(data)), nil
	}
	from, err := cache(ctx, offer.FileRef(fmt.Sprintf("batch:%x", sha256.Sum256(request))), size, download)
	if err != nil {
		return nil, err
	}
	defer from.Close()
	if !downloaded {
		if _, err := io.ReadFull(from, data); err != nil {
			return nil, err
		}
	}
	return contents, nil
}
