package console

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/offer/access"
)

const (
	// chunkSize is the most of a file that one event or one answer carries.
	chunkSize = 64 << 10
	// maxLag is how far a live log may fall behind before it skips to the end.
	maxLag = 4 * chunkSize
	// A file is read every pollEvery while it grows, and less often, down to maxPoll, while it does not.
	pollEvery, maxPoll = 250 * time.Millisecond, 2 * time.Second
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
	Size       int64
	Time       time.Time
}

// list returns a directory's subdirectories and then its files, by name.
func (s sandbox) list(dir string) ([]fileRow, error) {
	var entries []struct {
		Path, Mode string
		Size       int64
		Mtime      float64
	}
	if err := s.get(s.address("/files/browse", dir), &entries); isNotFound(err) {
		return nil, failf(http.StatusNotFound, "The slave has no such directory. It deletes sandboxes some time after their tasks end.")
	} else if err != nil {
		return nil, err
	}
	var dirs, plain []fileRow
	for _, e := range entries {
		name := path.Base(e.Path)
		row := fileRow{name, path.Join(dir, name), strings.HasPrefix(e.Mode, "d"), e.Size, time.Unix(int64(e.Mtime), 0)}
		if row.Dir {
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

// A chunk is a part of a file as text, from the byte at Start to the one before End.
type chunk struct {
	Text   string `json:"text"`
	Start  int64  `json:"start"`
	End    int64  `json:"end"`
	Note   string `json:"note,omitempty"`
	Failed bool   `json:"failed,omitempty"`
}

// terminalCodes matches the escape sequences with which programs colour their output.
var terminalCodes = lazy.Regexp(`\x1b\[[0-9;?]*[ -/]*[@-~]`)

// chunkOf turns bytes into text. With cut, it drops a first line that may have begun earlier. It
// leaves an unfinished character at the end for the next chunk.
func chunkOf(data []byte, start int64, cut bool) chunk {
	if binary(data) {
		return chunk{Start: start, End: start + int64(len(data)),
			Note: size(int64(len(data))) + " of binary data are not shown. Download the file to read them."}
	}
	if i := bytes.IndexByte(data, '\n'); cut && start > 0 && i >= 0 && i < len(data)-1 {
		data, start = data[i+1:], start+int64(i)+1
	}
	for i := len(data) - 1; i >= 0 && i > len(data)-utf8.UTFMax; i-- {
		if utf8.RuneStart(data[i]) && !utf8.FullRune(data[i:]) {
			data = data[:i]
			break
		}
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(terminalCodes().ReplaceAllString(string(data), ""))
	return chunk{Text: printable(text), Start: start, End: start + int64(len(data))}
}

// binary reports whether more than a tenth of data is not text. A few odd bytes do not hide a log.
func binary(data []byte) bool {
	odd := 0
	for _, r := range string(data) {
		if r == utf8.RuneError || r < ' ' && !strings.ContainsRune("\t\n\r\b\x1b", r) {
			odd++
		}
	}
	return odd > 8 && odd > len(data)/10
}

// next returns what follows the offset from, or the end of the file if from is negative.
func (s sandbox) next(file string, from int64) (chunk, error) {
	data, total, err := s.read(file, from, chunkSize)
	note := ""
	switch {
	case err != nil:
		return chunk{}, err
	case from < 0:
	case total < from:
		note = "The file was rotated or truncated. Older parts may be under Files."
	case total-from > maxLag:
		note = "The file grows faster than it is shown: about " + size(total-from-chunkSize) + " are skipped here."
	default:
		return chunkOf(data, from, false), nil
	}
	if note != "" {
		if data, total, err = s.read(file, -1, chunkSize); err != nil {
			return chunk{}, err
		}
	}
	c := chunkOf(data, total-int64(len(data)), true)
	if total == 0 && note == "" {
		note = "This file is empty so far."
	}
	c.Note = strings.TrimSpace(note + " " + c.Note)
	return c, nil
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

// serveLog streams a file as it grows or, with the parameter before, sends one earlier chunk.
func (s *Server) serveLog(w http.ResponseWriter, r *http.Request) {
	leave, ok := enter(w, r, &s.streams)
	if !ok {
		return
	}
	defer leave()
	q, t, file, err := s.beginRead(r)
	if err != nil {
		replyError(w, err)
		return
	}
	from, errFrom := q.number("from", -1, -1, math.MaxInt64/2)
	before, errBefore := q.number("before", 0, 1, math.MaxInt64/2)
	if err := cmp.Or(errFrom, errBefore); err != nil {
		replyError(w, err)
		return
	}
	// read runs one step with a time limit. The sandbox is looked up anew, since it may appear later.
	read := func(step func(sandbox) (chunk, error)) chunk {
		ctx, cancel := silence.Limit(r.Context(), buildTimeout)
		defer cancel()
		q.Request = r.WithContext(ctx)
		c, err := step(q.sandboxOf(t))
		if err != nil {
			q.followSlave(t)
			return chunk{Note: failureOf(err).Message, Failed: true}
		}
		return c
	}
	if before > 0 {
		reply(w, http.StatusOK, read(func(box sandbox) (chunk, error) {
			start := max(before-chunkSize, 0)
			data, _, err := box.read(file, start, before-start)
			return chunkOf(data, start, true), err
		}))
		return
	}
	stream := newEventStream(w, r)
	var last chunk
	for pause := pollEvery; ; pause = min(pause+pollEvery, maxPoll) {
		c := read(func(box sandbox) (chunk, error) { return box.next(file, from) })
		var data any
		if c != last && (c.Text != "" || c.Note != "" || last.Failed) || !stream.begun {
			data, last, pause = c, c, pollEvery
		}
		if !c.Failed {
			from = c.End
		}
		if !stream.send(data) || !stream.wait(pause) {
			return
		}
	}
}

// followSlave looks up the state and the address of a task's slave again, since it may have come back.
func (q *request) followSlave(t *mastercore.Task) {
	if snap := q.s.snapshot(q.Context()); snap != nil {
		q.snap = snap
	}
	if s, known := q.snap.view.Slave(t.Slave); known {
		t.Address = s.Address
	}
}
