package sandboxfiles

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/slave/internal/reply"
)

// startHeader is the position at which an answer of serveBefore begins, if there is earlier output.
const startHeader = "Meros-Start"

// serveBefore serves the last lines before the position in the parameter before, or before the end if
// that is empty. They have at most maxRead bytes, and may span files.
func (s *Reader) serveBefore(w http.ResponseWriter, r *http.Request) {
	path := r.URL.Query().Get("path")
	end, err := parsePosition("before", r.URL.Query().Get("before"))
	if err != nil {
		reply.Fail(w, err)
		return
	}
	list, err := s.openGenerations(path, position{})
	defer closeAll(list)
	if err != nil {
		reply.Fail(w, err)
		return
	}
	if end.file == "" {
		end = position{list[0].id, list[0].size}
	}

	earlier := generationsBefore(list, end)
	data, err := readLast(earlier, maxRead)
	if err != nil {
		reply.Fail(w, err)
		return
	}
	_, more := stepBack(earlier, int64(len(data)))
	if i := bytes.IndexByte(data, '\n'); more && i >= 0 && i < len(data)-1 {
		data = data[i+1:] // its first line may have begun earlier
	}

	h := s.setOutputHeaders(w, path, len(data))
	h.Set(nextHeader, end.String())
	if start, more := stepBack(earlier, int64(len(data))); more {
		h.Set(startHeader, start.String())
	} else if len(earlier) == 0 || s.exists(path+jobvars.LostSuffix) {
		h.Set(lostHeader, "true")
	}
	_, _ = w.Write(data)
}

// generationsBefore returns the files as they were when the output ended at a position, newest first.
// There are none if that output was discarded.
func generationsBefore(list []generation, end position) []generation {
	i := slices.IndexFunc(list, func(g generation) bool { return g.id == end.file })
	if i < 0 || end.offset > list[i].size {
		return nil
	}
	list = slices.Clone(list[i:])
	list[0].size = end.offset
	return list
}

// readLast returns the last n bytes of the files, or all if they have fewer.
func readLast(list []generation, n int64) (data []byte, err error) {
	for _, g := range list {
		part := make([]byte, min(g.size, n-int64(len(data))))
		read, err := g.file.ReadAt(part, g.size-int64(len(part)))
		if err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
		data = slices.Concat(part[:read], data)
	}
	return data, nil
}

// stepBack returns the position n bytes before the end of the files, if any output precedes it.
func stepBack(list []generation, n int64) (at position, more bool) {
	for _, g := range list {
		if n < g.size {
			return position{g.id, g.size - n}, true
		}
		n -= g.size
	}
	return position{}, false
}
