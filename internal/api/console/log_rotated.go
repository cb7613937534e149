package console

import (
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/meros-project/meros/internal/base/jobvars"
)

// maxStreamLag is how far a live stream may fall behind before it skips to the end. It is also the most
// that a slave sends at once.
const maxStreamLag = 1 << 20

const lostNote = "Some output is missing here: only the latest is kept."

// A streamCursor is a place in a task's rotated output.
type streamCursor struct {
	at       string // the slave's position
	partial  string // the bytes before at, if they begin a character
	gapNoted bool   // the reader knows that the slave could not write all output
}

func (c streamCursor) cursor() cursor {
	return cursor(url.Values{"at": {c.at}, "partial": {c.partial}, "gap": {strconv.FormatBool(c.gapNoted)}}.Encode())
}

func parseStreamCursor(c cursor) (streamCursor, bool) {
	values, err := url.ParseQuery(string(c))
	parsed := streamCursor{at: values.Get("at"), partial: values.Get("partial"), gapNoted: values.Get("gap") == "true"}
	return parsed, err == nil && parsed.at != ""
}

// An outputPart is an answer of a slave's /files/follow.
type outputPart struct {
	data           []byte
	start, next    string // positions; start is empty unless earlier output can be asked for
	lost, gap, end bool
}

func (s sandbox) readPart(file string, query url.Values) (outputPart, error) {
	answer, err := s.open(s.address("/files/follow", file)+"&"+query.Encode(), file, "")
	if err != nil {
		return outputPart{}, err
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(io.LimitReader(answer.Body, maxStreamLag))
	if err != nil {
		return outputPart{}, failf(http.StatusBadGateway, "%s stopped sending the file.", s.name)
	}

	h := answer.Header
	return outputPart{data: data, start: h.Get("Meros-Start"), next: h.Get("Meros-Next"),
		lost: h.Get("Meros-Lost") == "true", gap: h.Get("Meros-Gap") == "true", end: h.Get("Meros-End") == "true"}, nil
}

// chunk returns the part as text. It notes a gap unless the reader knows of it.
func (p outputPart) chunk(gapNoted bool) chunk {
	c := chunk{Start: logStart}
	if p.start != "" {
		c.Start = streamCursor{at: p.start}.cursor()
	}
	var partial []byte
	if binary(p.data) {
		c.Note = binaryNote + " Download the output to read them."
	} else {
		c.Text, partial = textOf(p.data)
	}
	c.End = streamCursor{at: p.next, partial: string(partial), gapNoted: p.gap}.cursor()

	if p.lost {
		c.addNote(lostNote)
	}
	if p.gap && !gapNoted {
		c.addNote(sentence(jobvars.GapNotice))
	}
	return c
}

// streamBefore returns the last lines before a cursor, which may be logEnd.
func (s sandbox) streamBefore(file string, end cursor) (chunk, error) {
	at, _ := parseStreamCursor(end)
	// Release 14 reads only tail.
	part, err := s.readPart(file, url.Values{"before": {at.at}, "tail": {"1000"}})
	if err != nil {
		return chunk{}, err
	}

	c := part.chunk(end != logEnd)
	if c.Text == "" && c.Note == "" && end == logEnd {
		c.Note, c.Passing = emptyNote, true
	}
	return c, nil
}

// streamAfter returns all that follows a cursor, or only its end if that is too much.
func (s sandbox) streamAfter(file string, from cursor) (chunk, error) {
	at, _ := parseStreamCursor(from)
	all := outputPart{data: []byte(at.partial), start: at.at, next: at.at}
	for len(all.data) < maxStreamLag {
		part, err := s.readPart(file, url.Values{"at": {all.next}}) // which ends with its file
		if err != nil {
			return chunk{}, err
		}
		all.data = append(all.data, part.data...)
		all.next, all.gap = part.next, part.gap
		all.lost = all.lost || part.lost
		if part.end || len(part.data) == 0 {
			return all.chunk(at.gapNoted), nil
		}
	}

	c, err := s.streamBefore(file, logEnd)
	c.addNote("The output grows faster than it is shown, so some is skipped here. Download it to read all.")
	return c, err
}
