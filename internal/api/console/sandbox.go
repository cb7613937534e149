package console

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer/access"
)

// cleanPath returns a path within a sandbox, without a leading slash or a way out of it.
func cleanPath(p string) string { return path.Clean("/" + p)[1:] }

// A sandbox is the directory of a task on its slave.
type sandbox struct {
	remote
	root string
	task *mastercore.Task
}

func (q *request) sandboxOf(t *mastercore.Task) sandbox {
	s := sandbox{q.slaveOf(t), "/frameworks/" + string(t.Framework) + "/tasks/" + string(t.ID), t}
	// A task that runs inside a custom executor has no sandbox of its own.
	if t.Executor != "" && isNotFound(s.get(link("/files/browse", "path", s.root), nil)) {
		s.root = "/frameworks/" + string(t.Framework) + "/executors/" + string(t.Executor)
	}
	return s
}

// address returns that of a file on the slave. The end of a task says which of its executor's
// sandboxes it ran in.
func (s sandbox) address(route, file string) string {
	if st := &s.task.Status; s.task.Executor != "" && st.State.Terminal() && !st.Time.IsZero() {
		return link(route, "path", path.Join(s.root, file), "ended", st.Time.UTC().Format(time.RFC3339Nano))
	}
	return link(route, "path", path.Join(s.root, file))
}

func isNotFound(err error) bool {
	f, ok := errors.AsType[*failure](err)
	return ok && f.Status == http.StatusNotFound
}

type fileRow struct {
	Name, Path string
	Dir        bool
	DeadLink   bool // a link that leads out of the sandbox, or nowhere
	Size       int64
	Time       time.Time
}

// A dirEntry is an element of a slave's /files/browse.
type dirEntry struct {
	Path, Mode string
	RawName    []byte `json:"raw_name"`
	Size       int64
	Mtime      float64
	Target     *dirEntry // of a link; only its Mode and Size are set
}

// row shows a link as the file or directory that it leads to.
func (e *dirEntry) row(dir string) fileRow {
	name, target := cmp.Or(string(e.RawName), path.Base(e.Path)), cmp.Or(e.Target, e)
	return fileRow{Name: name, Path: path.Join(dir, name), Size: target.Size, Time: time.Unix(int64(e.Mtime), 0),
		Dir: strings.HasPrefix(target.Mode, "d"), DeadLink: strings.HasPrefix(target.Mode, "L")}
}

// list returns a directory's subdirectories and then its files, by name.
func (s sandbox) list(dir string) ([]fileRow, error) {
	var entries []dirEntry
	if err := s.get(s.address("/files/browse", dir), &entries); isNotFound(err) {
		return nil, failf(http.StatusNotFound, "The slave has no such directory. It deletes sandboxes some time after their tasks end.")
	} else if err != nil {
		return nil, err
	}
	var dirs, plain []fileRow
	for _, e := range entries {
		if row := e.row(dir); row.Dir {
			dirs = append(dirs, row)
		} else {
			plain = append(plain, row)
		}
	}
	byName := func(a, b fileRow) int { return cmp.Compare(a.Name, b.Name) }
	slices.SortFunc(dirs, byName)
	slices.SortFunc(plain, byName)
	return append(dirs, plain...), nil
}

// open requests the address of a file, or the part that an HTTP range names.
func (s sandbox) open(address, file, byteRange string) (*http.Response, error) {
	header := http.Header{}
	if byteRange != "" {
		header.Set("Range", byteRange)
	}
	answer, err := s.do(http.MethodGet, address, header, nil)
	if err != nil {
		return nil, err
	}
	switch answer.StatusCode {
	case http.StatusOK, http.StatusPartialContent, http.StatusRequestedRangeNotSatisfiable:
		return answer, nil
	case http.StatusNotFound:
		err = failf(http.StatusNotFound, "The slave has no file %.120q of this task. It has not been written yet, or the sandbox was deleted.", file)
	default:
		err = s.refusal(answer)
	}
	_ = answer.Body.Close()
	return nil, err
}

// read returns up to length bytes from an offset, or the last ones if offset is negative, with the
// file's size.
func (s sandbox) read(file string, offset, length int64) (data []byte, size int64, err error) {
	if data, _, ok := s.kept(file); ok {
		if size = int64(len(data)); offset < 0 {
			offset = max(size-length, 0)
		}
		return data[min(offset, size):min(offset+length, size)], size, nil
	}
	byteRange := fmt.Sprintf("bytes=%d-%d", offset, offset+length-1)
	if offset < 0 {
		byteRange = fmt.Sprintf("bytes=-%d", length)
	}
	answer, err := s.open(s.address("/files/download", file), file, byteRange)
	if err != nil {
		return nil, 0, err
	}
	defer answer.Body.Close()
	_, total, _ := strings.Cut(answer.Header.Get("Content-Range"), "/")
	size, _ = strconv.ParseInt(total, 10, 64) // an empty file has no range
	if data, err = io.ReadAll(io.LimitReader(answer.Body, length)); err != nil {
		return nil, 0, failf(http.StatusBadGateway, "%s stopped sending the file.", s.name)
	}
	if answer.StatusCode != http.StatusPartialContent {
		data = nil
	}
	return data, size, nil
}

// beginRead authorizes and audits the reading of the file that the query names.
func (s *Server) beginRead(r *http.Request) (q *request, t *mastercore.Task, file string, err error) {
	if q, err = s.begin(r); err != nil {
		return nil, nil, "", err
	}
	t, object, err := q.task()
	if err != nil {
		return nil, nil, "", err
	}
	file = cleanPath(q.query.Get("file"))
	if file == "" {
		return nil, nil, "", failf(http.StatusBadRequest, "The parameter file is %.40q (allowed: a path in the sandbox).", q.query.Get("file"))
	}
	return q, t, file, q.check(access.ReadTask, object)
}
