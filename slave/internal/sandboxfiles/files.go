// Package sandboxfiles reads the files of sandboxes by virtual paths, such as
// /frameworks/F/tasks/T/stdout. It follows output across rotations, and finds an executor's earlier
// sandboxes. Links never lead outside. Its callers check who may read.
package sandboxfiles

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/slave/internal/reply"
)

// maxRead is the most that one /files/read returns. Mesos: 16 pages of 4 KiB.
const maxRead = 64 << 10

// maxBrowse is the most entries that one /files/browse returns.
const maxBrowse = 10_000

// A Reader reads the sandboxes of one slave. It is safe for concurrent use.
type Reader struct {
	// Dir returns the directory at which virtual paths begin, or "" while the slave is not registered.
	Dir func() string
}

// SplitVirtual returns the elements of a path like /frameworks/F/tasks/T/..., at least four.
func SplitVirtual(virtual string) ([]string, error) {
	elements := strings.Split(strings.Trim(path.Clean("/"+virtual), "/"), "/")
	if elements[0] != "frameworks" || len(elements) < 4 {
		return nil, reply.Error(http.StatusNotFound, fmt.Sprintf("path %q (allowed: /frameworks/FRAMEWORK/tasks/TASK/..., or executors)", virtual))
	}
	return elements, nil
}

// openSandbox opens the sandbox that holds a virtual path, and returns the rest of the path. No link
// leads out of that root, because the framework's other tasks may be other tenants'.
func (s *Reader) openSandbox(virtual string) (root *os.Root, name string, err error) {
	dir := s.Dir()
	if dir == "" {
		return nil, "", reply.Error(http.StatusServiceUnavailable, "the slave is not registered yet")
	}
	elements, err := SplitVirtual(virtual)
	if err != nil {
		return nil, "", err
	}
	framework, err := os.OpenRoot(filepath.Join(dir, "frameworks", elements[1]))
	if err != nil {
		return nil, "", notFound(virtual)
	}
	defer framework.Close()
	root, err = framework.OpenRoot(filepath.Join(elements[2:4]...))
	if err != nil {
		return nil, "", notFound(virtual)
	}
	return root, filepath.Clean(filepath.Join(elements[4:]...)), nil
}

// openFile opens a file of a sandbox. It opens only regular files and directories, because a pipe or
// device could block.
func (s *Reader) openFile(virtual string) (*os.File, fs.FileInfo, error) {
	root, name, err := s.openSandbox(virtual)
	if err != nil {
		return nil, nil, err
	}
	defer root.Close()
	f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, nil, notFound(virtual)
	}
	st, err := f.Stat()
	if err == nil && !st.Mode().IsRegular() && !st.IsDir() {
		err = fs.ErrInvalid
	}
	if err != nil {
		_ = f.Close()
		return nil, nil, notFound(virtual)
	}
	return f, st, nil
}

// OpenRegular is like openFile, but refuses directories.
func (s *Reader) OpenRegular(virtual string) (*os.File, fs.FileInfo, error) {
	f, st, err := s.openFile(virtual)
	if err == nil && st.IsDir() {
		_ = f.Close()
		return nil, nil, reply.Error(http.StatusBadRequest, "path is a directory (allowed: a file)")
	}
	return f, st, err
}

func notFound(virtual string) error {
	return reply.Error(http.StatusNotFound, fmt.Sprintf("path %q: no such file", virtual))
}

func queryInt(r *http.Request, name string, def int64) (int64, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return def, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < -1 {
		return 0, reply.Error(http.StatusBadRequest, fmt.Sprintf("%s %q (allowed: a number from -1)", name, text))
	}
	return n, nil
}

// ServeRead answers in Mesos' form: the data at an offset, or, with offset -1, the size as offset.
func (s *Reader) ServeRead(w http.ResponseWriter, r *http.Request) {
	f, st, err := s.OpenRegular(r.URL.Query().Get("path"))
	if err != nil {
		reply.Fail(w, err)
		return
	}
	defer f.Close()
	offset, err1 := queryInt(r, "offset", -1)
	length, err2 := queryInt(r, "length", -1)
	if err := errors.Join(err1, err2); err != nil {
		reply.Fail(w, err)
		return
	}
	out := struct {
		Data   string `json:"data"`
		Offset int64  `json:"offset"`
	}{Offset: offset}
	if offset == -1 {
		out.Offset = st.Size()
	} else if offset < st.Size() { // a larger offset reads nothing, and might overflow a system call
		if length < 0 || length > maxRead {
			length = maxRead
		}
		b := make([]byte, length)
		n, err := f.ReadAt(b, offset)
		if err != nil && !errors.Is(err, io.EOF) {
			reply.Fail(w, err)
			return
		}
		out.Data = string(wholeRunes(b[:n]))
	}
	httpjson.Reply(w, http.StatusOK, out)
}

// wholeRunes drops an incomplete last character, so that the next read starts with it.
func wholeRunes(b []byte) []byte {
	for i := len(b) - 1; i >= 0 && i >= len(b)-utf8.UTFMax; i-- {
		if utf8.RuneStart(b[i]) {
			if i > 0 && !utf8.FullRune(b[i:]) {
				return b[:i]
			}
			break
		}
	}
	return b
}

// A fileInfo is one directory entry, in Mesos' form.
type fileInfo struct {
	Path  string  `json:"path"`
	Size  int64   `json:"size"`
	Mode  string  `json:"mode"`
	Mtime float64 `json:"mtime"`
	Nlink uint64  `json:"nlink"`
	UID   string  `json:"uid"`
	GID   string  `json:"gid"`

	// Mesos has neither of these.
	RawName []byte      `json:"raw_name,omitempty"` // set if the name is not UTF-8, which JSON cannot carry
	Target  *linkTarget `json:"target,omitempty"`   // set for a link that leads to a file of the same sandbox
}

type linkTarget struct {
	Size int64  `json:"size"`
	Mode string `json:"mode"`
}

func (s *Reader) targetOf(link string) *linkTarget {
	root, name, err := s.openSandbox(link)
	if err != nil {
		return nil
	}
	defer root.Close()
	st, err := root.Stat(name)
	if err != nil {
		return nil
	}
	return &linkTarget{Size: st.Size(), Mode: st.Mode().String()}
}

// ListDir returns at most maxBrowse entries of a directory in a sandbox.
func (s *Reader) ListDir(virtual string) ([]fs.FileInfo, error) {
	f, st, err := s.openFile(virtual)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if !st.IsDir() {
		return nil, reply.Error(http.StatusBadRequest, "path is a file (allowed: a directory)")
	}
	entries, err := f.ReadDir(maxBrowse)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, reply.Error(http.StatusInternalServerError, "the file cannot be read")
	}
	var out []fs.FileInfo
	for _, e := range entries {
		if st, err := e.Info(); err == nil { // otherwise it was deleted meanwhile
			out = append(out, st)
		}
	}
	return out, nil
}

// ServeBrowse answers with the entries of a directory.
func (s *Reader) ServeBrowse(w http.ResponseWriter, r *http.Request) {
	virtual := r.URL.Query().Get("path")
	entries, err := s.ListDir(virtual)
	if err != nil {
		reply.Fail(w, err)
		return
	}
	out := []fileInfo{}
	for _, st := range entries {
		info := fileInfo{Path: path.Join(virtual, st.Name()), Size: st.Size(), Mode: st.Mode().String(),
			Mtime: float64(st.ModTime().UnixMilli()) / 1000, Nlink: 1}
		if inode, ok := osfile.InodeOf(st); ok {
			info.Nlink, info.UID, info.GID = inode.Links, strconv.Itoa(inode.UID), strconv.Itoa(inode.GID)
		}
		if !utf8.ValidString(st.Name()) {
			info.RawName = []byte(st.Name())
		}
		if st.Mode()&fs.ModeSymlink != 0 {
			info.Target = s.targetOf(info.Path)
		}
		out = append(out, info)
	}
	httpjson.Reply(w, http.StatusOK, out)
}

// ServeDownload answers with a file, or with a range of it.
func (s *Reader) ServeDownload(w http.ResponseWriter, r *http.Request) {
	f, st, err := s.OpenRegular(r.URL.Query().Get("path"))
	if err != nil {
		reply.Fail(w, err)
		return
	}
	defer f.Close()
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Disposition", "attachment")
	http.ServeContent(w, r, "", st.ModTime(), f)
}
