package boltfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"os"

	"github.com/meros-project/meros/internal/storage/integrity"
)

// The layout of a bbolt file, version 2. Numbers are in the machine's byte order.
const (
	boltMagic   = 0xED0CDAED
	boltVersion = 2

	pageHeader   = 16 // id (u64), type (u16), element count (u16), overflow pages (u32)
	elementSize  = 16
	bucketHeader = 16 // root page (u64; 0 means that the page follows inline), sequence (u64)
	metaSize     = 64

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10
	bucketFlag   = 0x01
	noFreelist   = math.MaxUint64

	minPageSize = 512
	maxPageSize = 1 << 20
	maxDepth    = 64
)

var native = binary.NativeEndian

// A readError is a failure to read the file, as opposed to wrong content.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// meta is the content of one of the two pages that bbolt writes in turns to commit a transaction.
type meta struct{ pageSize, root, freelist, pages, txid uint64 }

// A checker reads a bbolt file without trusting it. bbolt cannot do that: it maps the file, follows
// offsets unchecked, and reports a broken tree with a panic on a goroutine of its own.
type checker struct {
	file io.ReaderAt
	size int64
	meta meta
	used []bool // by page id
}

// contents is what scan found in a file.
type contents struct {
	txid    uint64
	buckets []string // without the seal's
	digest  uint64   // of all their keys and values
	hasSeal bool     // the seal's bucket exists
	seal    []byte
}

// scan validates the structure of a file that has one level of buckets, and digests its content.
func scan(file io.ReaderAt, size int64) (found contents, err error) {
	c := &checker{file: file, size: size}
	if err := c.readMetas(); err != nil {
		return found, err
	}
	found.txid = c.meta.txid
	err = c.walk(c.meta.root, func(flags uint32, name, header []byte) error {
		if flags != bucketFlag {
			return fmt.Errorf("top-level key %.40q is not a bucket", name)
		}
		isSeal := string(name) == sealBucket
		if isSeal {
			found.hasSeal = true
		} else {
			found.buckets = append(found.buckets, string(name))
		}
		return c.walkBucket(header, func(flags uint32, key, value []byte) error {
			switch {
			case flags != 0:
				return fmt.Errorf("key %.40q of bucket %.40q has the flags %#x", key, name, flags)
			case !isSeal:
				found.digest += digest(string(name), key, value)
			case string(key) == sealKey:
				found.seal = bytes.Clone(value)
			}
			return nil
		})
	})
	if err != nil {
		return found, err
	}
	return found, c.checkFreelist()
}

// LastTransaction returns the ID of the last transaction that was committed to an open bbolt file.
func LastTransaction(f *os.File) (uint64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	c := &checker{file: f, size: info.Size()}
	if err = c.readMetas(); err != nil && !errors.As(err, new(readError)) {
		err = integrity.Damaged(f.Name(), "%v", err)
	}
	return c.meta.txid, err
}

func (c *checker) read(at, n uint64) ([]byte, error) {
	if at+n > uint64(c.size) {
		return nil, fmt.Errorf("it is cut short: it has %d bytes and needs at least %d", c.size, at+n)
	}
	b := make([]byte, n)
	if _, err := c.file.ReadAt(b, int64(at)); err != nil {
		return nil, readError{err}
	}
	return b, nil
}

// readMetas requires both meta pages to be valid. bbolt would fall back to the other page, and so
// silently undo the last committed transaction. A meta record lies within one sector, so a crash
// cannot tear it.
func (c *checker) readMetas() error {
	first, err := c.readMeta(0)
	if err != nil {
		return err
	}
	second, err := c.readMeta(first.pageSize)
	if err != nil {
		return err
	}
	if second.pageSize != first.pageSize {
		return fmt.Errorf("its meta pages state the page sizes %d and %d", first.pageSize, second.pageSize)
	}
	c.meta = first
	if second.txid > first.txid {
		c.meta = second
	}
	if c.meta.pages > uint64(c.size)/c.meta.pageSize {
		return fmt.Errorf("it is cut short: it has %d bytes and needs %d pages of %d", c.size, c.meta.pages, c.meta.pageSize)
	}
	c.used = make([]bool, c.meta.pages)
	return nil
}

func (c *checker) readMeta(at uint64) (meta, error) {
	b, err := c.read(at+pageHeader, metaSize)
	if err != nil {
		return meta{}, err
	}
	m := meta{
		pageSize: uint64(native.Uint32(b[8:])), root: native.Uint64(b[16:]), freelist: native.Uint64(b[32:]),
		pages: native.Uint64(b[40:]), txid: native.Uint64(b[48:]),
	}
	sum := fnv.New64a()
	sum.Write(b[:56])
	if native.Uint32(b) != boltMagic || native.Uint32(b[4:]) != boltVersion || native.Uint64(b[56:]) != sum.Sum64() ||
		m.pageSize < minPageSize || m.pageSize > maxPageSize {
		return m, fmt.Errorf("invalid database header at offset %d", at)
	}
	return m, nil
}

// claim marks a page as used. No page has two uses.
func (c *checker) claim(id uint64) error {
	if id < 2 || id >= c.meta.pages {
		return fmt.Errorf("it refers to page %d and has %d pages", id, c.meta.pages)
	}
	if c.used[id] {
		return fmt.Errorf("page %d is used twice", id)
	}
	c.used[id] = true
	return nil
}

// page claims and reads a page with its overflow pages.
func (c *checker) page(id uint64) ([]byte, error) {
	if err := c.claim(id); err != nil {
		return nil, err
	}
	p, err := c.read(id*c.meta.pageSize, c.meta.pageSize)
	if err != nil {
		return nil, err
	}
	if has := native.Uint64(p); has != id {
		return nil, fmt.Errorf("page %d has the id %d", id, has)
	}
	overflow := uint64(native.Uint32(p[12:]))
	if overflow == 0 {
		return p, nil
	}
	for i := range overflow {
		if err := c.claim(id + 1 + i); err != nil {
			return nil, err
		}
	}
	return c.read(id*c.meta.pageSize, (1+overflow)*c.meta.pageSize)
}

type visitor func(flags uint32, key, value []byte) error

// A tree is the state of an in-order walk over one bucket.
type tree struct {
	visit visitor
	last  []byte // the previous key
}

func (c *checker) walk(root uint64, visit visitor) error {
	return c.walkPage(&tree{visit: visit}, root, nil, 0)
}

func (c *checker) walkBucket(header []byte, visit visitor) error {
	if len(header) < bucketHeader {
		return errors.New("a bucket header is too short")
	}
	if root := native.Uint64(header); root != 0 {
		return c.walk(root, visit)
	}
	inline := header[bucketHeader:]
	if len(inline) < pageHeader || native.Uint64(inline) != 0 || native.Uint16(inline[8:]) != leafPage {
		return errors.New("an inline bucket has an invalid header")
	}
	return c.walkElements(&tree{visit: visit}, inline, nil, 0)
}

// walkPage visits a subtree, whose first key must be first unless that is nil.
func (c *checker) walkPage(t *tree, id uint64, first []byte, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("a tree is more than %d levels deep", maxDepth)
	}
	p, err := c.page(id)
	if err != nil {
		return err
	}
	return c.walkElements(t, p, first, depth)
}

func (c *checker) walkElements(t *tree, p, first []byte, depth int) error {
	id, kind, count := native.Uint64(p), native.Uint16(p[8:]), int(native.Uint16(p[10:]))
	switch {
	case kind != leafPage && kind != branchPage:
		return fmt.Errorf("page %d has the type %#x", id, kind)
	case pageHeader+count*elementSize > len(p), count == 0 && (kind == branchPage || first != nil):
		return fmt.Errorf("page %d states that it has %d elements", id, count)
	}
	for i := range count {
		e := p[pageHeader+i*elementSize:]
		// A branch element is offset, key size, child page; a leaf's is flags, offset, key size, value size.
		offset, keySize, valueSize := uint64(native.Uint32(e)), uint64(native.Uint32(e[4:])), uint64(0)
		if kind == leafPage {
			offset, keySize, valueSize = keySize, uint64(native.Uint32(e[8:])), uint64(native.Uint32(e[12:]))
		}
		if keySize == 0 || offset+keySize+valueSize > uint64(len(e)) {
			return fmt.Errorf("element %d of page %d lies outside the page", i, id)
		}
		key := e[offset:][:keySize]
		if i == 0 && first != nil && !bytes.Equal(key, first) || bytes.Compare(key, t.last) <= 0 {
			return fmt.Errorf("element %d of page %d is out of order", i, id)
		}
		var err error
		if kind == branchPage {
			err = c.walkPage(t, native.Uint64(e[8:]), key, depth+1)
		} else {
			t.last = key
			err = t.visit(native.Uint32(e), key, e[offset+keySize:][:valueSize])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFreelist makes sure that a stored list of free pages names no page that is in use. Only new
// files and files that other tools have written store such a list.
func (c *checker) checkFreelist() error {
	if c.meta.freelist == noFreelist {
		return nil
	}
	p, err := c.page(c.meta.freelist)
	if err != nil {
		return err
	}
	count, ids := uint64(native.Uint16(p[10:])), p[pageHeader:]
	if count == math.MaxUint16 {
		count, ids = native.Uint64(ids), ids[8:]
	}
	if native.Uint16(p[8:]) != freelistPage || count > uint64(len(ids)/8) {
		return errors.New("the list of free pages has an invalid header")
	}
	for i := range count {
		if err := c.claim(native.Uint64(ids[8*i:])); err != nil {
			return err
		}
	}
	return nil
}
