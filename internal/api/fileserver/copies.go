package fileserver

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"path"
	"strings"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/storage/copyfile"
	"github.com/meros-project/meros/master/filestore"
)

// Copies is a store in the masters' own directories. It replaces an object atomically.
type Copies interface {
	filestore.Store
	// Objects returns how many files and packs it has, and may have.
	Objects() (used, limit int)
	// Room returns how many more bytes enough of the other masters can take.
	Room() int64
	// Successor returns the address of a master to lead instead, if a majority without the leader has
	// room for so many bytes. Otherwise it is empty.
	Successor(bytes int64) string
}

func (s *Server) objects() (used, limit int) {
	if copies, ok := s.cfg.Store.(Copies); ok {
		return copies.Objects()
	}
	return 0, math.MaxInt
}

func (s *Server) successor(bytes int64) string {
	if copies, ok := s.cfg.Store.(Copies); ok {
		return copies.Successor(bytes)
	}
	return ""
}

// LeaderFull is the refusal of an upload that would fit under another leader.
func LeaderFull(successor string) error {
	return files.Errorf(http.StatusInsufficientStorage, "the file store is full: the leader's log needs the rest of its disk; "+
		"the other masters have room, so run meros members --transfer %s, and enlarge that disk", successor)
}

// TooManyObjects is the refusal at the limit of Copies.Objects.
func TooManyObjects(limit int) error {
	return files.Errorf(http.StatusInsufficientStorage, "the file store is full: the masters keep at most %d files and packs; "+
		"forget jobs that are no longer needed and run meros files collect, or give the masters a bucket with --files and run meros files move FROM TO", limit)
}

// A copiesView shows the copies in a master's directory as the files that they hold, for Move.
type copiesView struct {
	filestore.Store
	copies map[string]copyfile.Copy // by key, with the cluster's directory
	names  []string                 // of all copies, also of those that another of their key stands for
}

// withCopies returns the store itself, and an empty view, unless it has copies.
func withCopies(ctx context.Context, store filestore.Store) (filestore.Store, copiesView, error) {
	v := copiesView{Store: store, copies: map[string]copyfile.Copy{}}
	if _, isDir := store.(filestore.Dir); !isDir {
		return store, v, nil
	}
	err := store.List(ctx, copyfile.Dir+"/", func(file string, _ int64) {
		c, ok := copyfile.ParseFileName(path.Base(file))
		if !ok {
			return
		}
		v.names = append(v.names, c.Name)
		key := path.Base(path.Dir(file)) + "/" + c.Key
		if c.Size >= v.copies[key].Size { // a pack only loses files, so the largest one has them all
			v.copies[key] = c
		}
	})
	if len(v.copies) == 0 {
		return store, v, err
	}
	return v, v, err
}

func (v copiesView) List(ctx context.Context, prefix string, found func(key string, size int64)) error {
	for key, c := range v.copies {
		if strings.HasPrefix(key, prefix) {
			cluster, _, _ := strings.Cut(key, "/")
			found(key, c.Size)
			found(cluster+"/"+MarkerName, 1)
		}
	}
	return v.Store.List(ctx, prefix, func(key string, size int64) {
		if _, isCopy := v.copies[key]; !isCopy && !strings.HasPrefix(key, copyfile.Dir+"/") {
			found(key, size)
		}
	})
}

func (v copiesView) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	c, isCopy := v.copies[key]
	if !isCopy {
		return v.Store.Get(ctx, key, offset)
	}
	cluster, _, _ := strings.Cut(key, "/")
	blocks, err := v.Store.Get(ctx, path.Join(copyfile.Dir, cluster, c.FileName()), c.Position(offset))
	if errors.Is(err, fs.ErrNotExist) { // the receipt would name a pack that was passed over
		return nil, errors.New("the master has just removed its copy; repeat the move")
	} else if err != nil {
		return nil, err
	}
	return copyReader{copyfile.NewReader(c, blocks, offset, c.Size), blocks}, nil
}

type copyReader struct {
	content *copyfile.Reader
	io.Closer
}

func (r copyReader) Read(p []byte) (int, error) {
	n, err := r.content.Read(p)
	if err != nil && err != io.EOF {
		err = fmt.Errorf("%w; run the move on another master", err)
	}
	return n, err
}

// writeReceipt tells the masters which of their copies they no longer need.
func (v copiesView) writeReceipt(ctx context.Context, to filestore.Store, cluster string) error {
	if len(v.names) == 0 {
		return nil
	}
	receipt := []byte(strings.Join(v.names, "\n") + "\n")
	return to.Put(ctx, path.Join(cluster, copyfile.ReceiptDir, rand.Text()), int64(len(receipt)), bytes.NewReader(receipt))
}
