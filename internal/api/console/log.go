package console

import (
	"bytes"
	"cmp"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/internal/base/lazy"
	"github.com/meros-project/meros/internal/base/silence"
	"github.com/meros-project/meros/internal/core/mastercore"
)

const (
	// chunkSize is how much of a file is read at once.
	chunkSize = 64 << 10
	// maxLag is how far a live file may fall behind before it skips to the end.
	maxLag = 4 * chunkSize
	// A file is read every pollEvery while it grows, and less often, down to maxPoll, while it does not.
	pollEvery, maxPoll = 250 * time.Millisecond, 2 * time.Second
)

// A cursor is a place in a log, which the script sends back without reading it. It is an offset in a
// single file, and a streamCursor in rotated output.
type cursor string

const (
	logStart cursor = "0"
	logEnd   cursor = "-1"
)

func cursorAt(offset int64) cursor { return cursor(strconv.FormatInt(offset, 10)) }

func (c cursor) offset() (int64, bool) {
	n, err := strconv.ParseInt(string(c), 10, 64)
	return n, err == nil
}

// A chunk is a part of a log as text.
type chunk struct {
	Text    string `json:"text"`
	Start   cursor `json:"start"`
	End     cursor `json:"end"`
	Note    string `json:"note,omitempty"`
	Failed  bool   `json:"failed,omitempty"`
	Passing bool   `json:"passing,omitempty"` // the next chunk replaces it
}

// addNote puts a sentence before the chunk's other notes.
func (c *chunk) addNote(text string) { c.Note = strings.TrimSpace(text + " " + c.Note) }

// terminalCodes matches the escape sequences with which programs colour their output.
var terminalCodes = lazy.Regexp(`\x1b\[[0-9;?]*[ -/]*[@-~]`)

// textOf turns output into text. It leaves an unfinished character at the end for the next chunk.
func textOf(data []byte) (text string, rest []byte) {
	for i := len(data) - 1; i >= 0 && i > len(data)-utf8.UTFMax; i-- {
		if utf8.RuneStart(data[i]) && !utf8.FullRune(data[i:]) {
			data, rest = data[:i], data[i:]
			break
		}
	}
	text = terminalCodes().ReplaceAllString(string(data), "")
	return printable(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)), rest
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

const (
	binaryNote = "This part has binary data, which are not shown."
	emptyNote  = "This file is empty so far."
)

// chunkOf returns the bytes at an offset of a file with total bytes. With cut, it drops a first line
// that may have begun earlier.
func chunkOf(data []byte, start, total int64, cut bool) chunk {
	end := start + int64(len(data))
	if binary(data) {
		return chunk{Start: cursorAt(start), End: cursorAt(end), Note: binaryNote + " Download the file to read its " + size(total) + "."}
	}
	if i := bytes.IndexByte(data, '\n'); cut && start > 0 && i >= 0 && i < len(data)-1 {
		data, start = data[i+1:], start+int64(i)+1
	}
	text, rest := textOf(data)
	return chunk{Text: text, Start: cursorAt(start), End: cursorAt(end - int64(len(rest)))}
}

// fileAfter returns what follows the offset from, or the end of the file if from is negative.
func (s sandbox) fileAfter(file string, from int64) (chunk, error) {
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
		return chunkOf(data, from, total, false), nil
	}
	if note != "" {
		if data, total, err = s.read(file, -1, chunkSize); err != nil {
			return chunk{}, err
		}
	}

	c := chunkOf(data, total-int64(len(data)), total, true)
	if total == 0 && note == "" {
		note, c.Passing = emptyNote, true
	}
	c.addNote(note)
	s.noteLostStart(file, &c)
	return c, nil
}

func (s sandbox) fileBefore(file string, end int64) (chunk, error) {
	start := max(end-chunkSize, 0)
	data, total, err := s.read(file, start, end-start)
	c := chunkOf(data, start, total, true)
	s.noteLostStart(file, &c)
	return c, err
}

// noteLostStart marks the first chunk of a stream of which the masters keep only the end.
func (s sandbox) noteLostStart(file string, c *chunk) {
	if c.Start != logStart {
		return
	}
	if _, cut, _ := s.kept(file); cut {
		c.addNote(lostNote)
	}
}

// A log is a file of a sandbox, or a stream with its rotated parts.
type log struct {
	file    string
	rotated bool
}

// after returns what follows a cursor. The masters keep the output of a removed slave as one file.
func (l log) after(box sandbox, from cursor) (chunk, error) {
	offset, inFile := from.offset()
	switch {
	case from == logEnd && l.rotated && box.err == nil:
		return box.streamBefore(l.file, logEnd)
	case inFile:
		return box.fileAfter(l.file, offset)
	}
	return box.streamAfter(l.file, from)
}

func (l log) before(box sandbox, end cursor) (chunk, error) {
	if offset, inFile := end.offset(); inFile {
		return box.fileBefore(l.file, offset)
	}
	return box.streamBefore(l.file, end)
}

// cursorIn returns a parameter that is a cursor of a log, and no offset below least. It may be empty.
func (q *request) cursorIn(l log, name string, least int64) (cursor, error) {
	c := cursor(q.param(name))
	if _, isStreamCursor := parseStreamCursor(c); isStreamCursor && l.rotated {
		return c, nil
	}
	_, err := q.number(name, least, least, math.MaxInt64/2)
	return c, err
}

// serveLog streams a log as it grows or, with the parameter before, sends one earlier chunk. For stdout
// and stderr it joins the rotated parts, unless the parameter part is set.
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
	l := log{file: file, rotated: isStream(file) && q.param("part") == ""}
	from, errFrom := q.cursorIn(l, "from", -1)
	before, errBefore := q.cursorIn(l, "before", 1)
	if err := cmp.Or(errFrom, errBefore); err != nil {
		replyError(w, err)
		return
	}

	// read runs one step with a time limit. The sandbox is looked up anew, since it may appear later.
	read := func(step func(sandbox, cursor) (chunk, error), at cursor) chunk {
		ctx, cancel := silence.Limit(r.Context(), buildTimeout)
		defer cancel()
		q.Request = r.WithContext(ctx)
		c, err := step(q.sandboxOf(t), at)
		if err != nil {
			q.followSlave(t)
			return chunk{Start: logStart, Note: failureOf(err).Message, Failed: true, Passing: true}
		}
		return c
	}
	if before != "" {
		httpjson.Reply(w, http.StatusOK, read(l.before, before))
		return
	}

	stream := newEventStream(w, r)
	from = cmp.Or(from, logEnd)
	var last chunk
	for pause := pollEvery; ; pause = min(pause+pollEvery, maxPoll) {
		c := read(l.after, from)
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
