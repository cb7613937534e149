package files

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/meros-project/meros/offer"
)

const (
	// MaxEntries is how many files and directories a tree may have.
	MaxEntries   = 10_000
	maxPath      = 1024
	maxTreeBytes = 16 << 20
	parallel     = 4 // transfers of one tree
)

// A Tree lists files and directories, sorted by path. It has no links, so it cannot lead out of the
// directory that it is written to.
type Tree struct {
	Entries []Entry `json:"entries"`
}

// An Entry is a file or, without a Ref, a directory.
type Entry struct {
	Path string        `json:"path"`
	Mode fs.FileMode   `json:"mode"`
	Ref  offer.FileRef `json:"ref,omitempty"`
	// Modified is in nanoseconds since 1970. Zero means unknown, as in early trees.
	Modified int64 `json:"mtime_ns,omitempty"`
}

// Size is that of a file in a valid tree.
func (e Entry) Size() int64 {
	r, _ := Parse(e.Ref)
	return r.Size
}

// SameContent reports whether two trees differ in nothing but times.
func (t Tree) SameContent(o Tree) bool {
	return slices.EqualFunc(t.Entries, o.Entries, func(a, b Entry) bool {
		a.Modified = b.Modified
		return a == b
	})
}

func checkPath(name string) error {
	if !fs.ValidPath(name) || name == "." || len(name) > maxPath || !utf8.ValidString(name) || strings.Contains(name, `\`) ||
		strings.ContainsFunc(name, unicode.IsControl) {
		return fmt.Errorf("%.200q: is not allowed as a path (allowed: a relative one of at most %d bytes of UTF-8, "+
			"without '..', backslashes and control characters)", name, maxPath)
	}
	return nil
}

// boundedEntries stops decoding at the limit, since an empty entry takes far more memory than JSON.
type boundedEntries []Entry

func (b *boundedEntries) UnmarshalJSON(data []byte) error {
	d := json.NewDecoder(bytes.NewReader(data))
	if first, _ := d.Token(); first != nil && first != json.Delim('[') { // data is valid JSON
		return errors.New("entries: is no array")
	}
	for *b = nil; d.More(); {
		if len(*b) == MaxEntries {
			return errTooMany
		}
		*b = append(*b, Entry{})
		if err := d.Decode(&(*b)[len(*b)-1]); err != nil {
			return err
		}
	}
	return nil
}

// ParseTree decodes and checks an untrusted tree.
func ParseTree(data []byte) (Tree, error) {
	var decoded struct {
		Entries boundedEntries `json:"entries"`
	}
	if err := json.Unmarshal(data, &decoded); err != nil {
		return Tree{}, fmt.Errorf("decode a list of files: %w", err)
	}
	t := Tree{decoded.Entries}
	seen := map[string]bool{}
	for _, e := range t.Entries {
		if err := checkPath(e.Path); err != nil {
			return Tree{}, err
		}
		if r, err := Parse(e.Ref); seen[e.Path] || e.Mode&^fs.ModePerm != 0 || e.Ref != "" && (err != nil || r.Kind != KindFile) {
			return Tree{}, fmt.Errorf("%q: is listed twice, or with an invalid mode or reference", e.Path)
		}
		seen[e.Path] = true
	}
	return t, nil
}

var errTooMany = fmt.Errorf("there are too many files and directories (allowed: at most %d); pack them into an archive", MaxEntries)

// Tree downloads a tree.
func (c *Client) Tree(ctx context.Context, ref offer.FileRef) (Tree, error) {
	data, err := c.ReadAll(ctx, ref)
	if err != nil {
		return Tree{}, err
	}
	return ParseTree(data)
}

// Each calls f for a few items at once, until the first error.
func Each[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	slots := make(chan struct{}, parallel)
	for _, item := range items {
		if slots <- struct{}{}; ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			if err := f(ctx, item); err != nil {
				cancel(err)
			}
			<-slots
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// Find returns the entry of a path.
func (t Tree) Find(path string) (Entry, bool) {
	for _, e := range t.Entries {
		if e.Path == path {
			return e, true
		}
	}
	return Entry{}, false
}
