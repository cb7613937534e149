package files

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"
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
	uploadRounds = 3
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
}

// Size is that of a file in a valid tree.
func (e Entry) Size() int64 {
	r, _ := Parse(e.Ref)
	return r.Size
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

// A Selection is local files that are to become a tree. The zero value is empty.
type Selection struct {
	// Check may refuse a file that has been opened.
	Check   func(fs.FileInfo) error
	sources map[string]*source
}

type source struct {
	Entry
	root    *os.Root // nil for a directory
	name    string
	content Content
}

// Has reports whether a path of the tree is taken.
func (s *Selection) Has(name string) bool { return s.sources[name] != nil }

// Add selects a file, or a directory with all that is in it, under the path as, which may be "." for
// a directory. It follows links that stay inside root, which must stay open until Upload.
func (s *Selection) Add(root *os.Root, name, as string) error { return s.add(root, name, as, nil) }

func (s *Selection) add(root *os.Root, name, as string, above []fs.FileInfo) error {
	f, info, err := s.open(root, name)
	if err != nil {
		return fmt.Errorf("%.200q: %w", as, err)
	}
	defer f.Close()
	src := &source{Entry: Entry{Path: as, Mode: info.Mode().Perm()}}
	if !info.IsDir() {
		src.root, src.name, src.content = root, name, Content{KindFile, "", info.Size()}
	}
	switch old := s.sources[as]; {
	case as == "." && info.IsDir():
	case checkPath(as) != nil:
		return checkPath(as)
	case old != nil && (old.root != src.root || old.name != src.name):
		return fmt.Errorf("%q: two inputs have this name (allowed: one)", as)
	case old == nil && len(s.sources) >= MaxEntries:
		return errTooMany
	case s.sources == nil:
		s.sources = map[string]*source{as: src}
	default:
		s.sources[as] = src
	}
	if !info.IsDir() {
		return nil
	}
	if slices.ContainsFunc(above, func(dir fs.FileInfo) bool { return os.SameFile(dir, info) }) {
		return fmt.Errorf("%q: is a link to a directory that contains it", as)
	}
	names, err := f.Readdirnames(MaxEntries + 1)
	if err != nil && err != io.EOF {
		return fmt.Errorf("%q: %w", as, err)
	}
	slices.Sort(names)
	for _, child := range names {
		if err := s.add(root, path.Join(name, child), path.Join(as, child), append(above, info)); err != nil {
			return err
		}
	}
	return nil
}

// open opens a regular file or a directory. Its owner may swap it for anything at any time, so only
// what is known after the opening counts.
func (s *Selection) open(root *os.Root, name string) (*os.File, fs.FileInfo, error) {
	errKind := errors.New("is not a regular file or a directory")
	if info, err := root.Stat(name); err == nil && !info.IsDir() && !info.Mode().IsRegular() {
		return nil, nil, errKind // opening a device may have effects
	}
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		if target, notLink := root.Readlink(name); notLink == nil {
			return nil, nil, fmt.Errorf("is a link to %.200q, which is missing or outside the directory (allowed: relative links that stay inside)", target)
		}
		return nil, nil, cmp.Or(errors.Unwrap(err), err)
	}
	info, err := f.Stat()
	switch {
	case err != nil, info.IsDir():
	case !info.Mode().IsRegular():
		err = errKind
	case info.Size() > MaxFile:
		err = fmt.Errorf("has %d bytes (allowed: at most %d)", info.Size(), int64(MaxFile))
	case s.Check != nil:
		err = s.Check(info)
	}
	if err != nil {
		_ = f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// Upload stores the selected files that the store lacks, and then their tree. Unless planned is nil,
// it learns how many files and bytes are to be sent.
func (c *Client) Upload(ctx context.Context, s *Selection, planned func(files int, bytes int64)) (offer.FileRef, error) {
	var regular []*source
	for _, src := range s.sources {
		if src.root != nil {
			regular = append(regular, src)
		}
	}
	withFile := func(ctx context.Context, src *source, use func(*io.SectionReader) error) error {
		f, _, err := s.open(src.root, src.name)
		if err == nil {
			defer f.Close()
			defer context.AfterFunc(ctx, func() { _ = f.Close() })()
			err = use(io.NewSectionReader(f, 0, src.content.Size))
		}
		if err != nil {
			return fmt.Errorf("%q: %w", src.Path, err)
		}
		return nil
	}
	err := Each(ctx, regular, func(ctx context.Context, src *source) error {
		return withFile(ctx, src, func(r *io.SectionReader) (err error) {
			src.content, err = Hash(KindFile, r)
			return err
		})
	})
	if err != nil {
		return "", err
	}
	contents := make([]Content, len(regular))
	for i, src := range regular {
		contents[i] = src.content
	}
	// Nothing pins the files until their tree is in a record, so a collection may take the first while
	// the last is uploaded. The search that finds them all also counts as a use of each.
	for round := 0; ; round++ {
		refs, err := c.find(ctx, contents)
		if err != nil {
			return "", err
		}
		var missing []*source
		var size int64
		chosen := map[Content]bool{}
		for i, src := range regular {
			if src.Ref = refs[i]; src.Ref == "" && !chosen[src.content] {
				missing, size, chosen[src.content] = append(missing, src), size+src.content.Size, true
			}
		}
		if planned != nil && round == 0 {
			planned(len(missing), size)
		}
		if len(missing) == 0 {
			break
		}
		if round == uploadRounds {
			return "", fmt.Errorf("%q: is missing from the file store after %d rounds of uploads", missing[0].Path, round)
		}
		err = Each(ctx, missing, func(ctx context.Context, src *source) error {
			return withFile(ctx, src, func(r *io.SectionReader) error {
				_, err := c.Put(ctx, src.content, r)
				return err
			})
		})
		if err != nil {
			return "", err
		}
	}
	var t Tree
	for _, name := range slices.Sorted(maps.Keys(s.sources)) {
		t.Entries = append(t.Entries, s.sources[name].Entry)
	}
	data, _ := json.Marshal(t) // plain data
	quiet := *c
	quiet.Progress = nil
	return quiet.PutBytes(ctx, KindTree, data)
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
