package console

import (
	"cmp"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strconv"

	"github.com/meros-project/meros/internal/base/jobvars"
	"github.com/meros-project/meros/internal/storage/history"
)

// noteHeader has a sentence about a download, which the script shows.
const noteHeader = "Meros-Note"

const outputLost = "Some output is missing: only the latest is kept, and the download begins there."

// serveDownload passes a file on as an attachment. For stdout and stderr it joins the rotated parts,
// unless the parameter part is set. No header of the slave's that a browser could take for a type is
// passed on.
func (s *Server) serveDownload(w http.ResponseWriter, r *http.Request) {
	leave, ok := enter(w, r, &s.streams)
	if !ok {
		return
	}
	defer leave()
	if query := r.URL.Query(); query.Has("ref") {
		s.serveStored(w, r, query.Get("ref"), query.Get("file"))
		return
	}
	q, t, file, err := s.beginRead(r)
	if err != nil {
		replyError(w, err)
		return
	}

	box := q.sandboxOf(t)
	kept, cut, isKept := box.kept(file)
	switch {
	case isKept:
		if cut {
			w.Header().Set(noteHeader, outputLost)
		}
		attach(w, file)
		_, _ = w.Write(kept) // the client has gone
	case isStream(file) && q.param("part") == "":
		err = box.sendStream(w, file)
	default:
		err = box.sendFile(w, file)
	}
	if err != nil {
		replyError(w, err)
	}
}

func isStream(file string) bool { return file == "stdout" || file == "stderr" }

// kept returns a stream of a task whose slave was removed, if the masters have it. Cut means that
// they have only its end.
func (s sandbox) kept(file string) (data []byte, cut, ok bool) {
	if s.err == nil || !isStream(file) {
		return nil, false, false
	}
	key := history.Key{Slave: s.task.Slave, Framework: s.task.Framework, ID: s.task.ID}
	data, cut, err := s.q.s.src.KeptOutput(s.q.Context(), key, file)
	return data, cut, err == nil
}

func attach(w http.ResponseWriter, file string) {
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", cmp.Or(mime.FormatMediaType("attachment", map[string]string{"filename": printable(path.Base(file))}), "attachment"))
	h.Set("Content-Security-Policy", "default-src 'none'; sandbox")
}

// sendFile returns an error only if it has sent nothing.
func (s sandbox) sendFile(w http.ResponseWriter, file string) error {
	answer, err := s.open(s.address("/files/download", file), file, "")
	if err != nil {
		return err
	}
	defer answer.Body.Close()

	attach(w, file)
	if answer.ContentLength >= 0 {
		w.Header().Set("Content-Length", strconv.FormatInt(answer.ContentLength, 10))
	}
	if s.q.Method == http.MethodGet {
		_, _ = io.Copy(w, answer.Body) // the browser notices a download that is too short
	}
	return nil
}

// sendStream sends what meros logs prints. It returns an error only if it has sent nothing. A later
// failure breaks the connection, so that a part does not pass for the whole.
func (s sandbox) sendStream(w http.ResponseWriter, file string) error {
	address := s.address("/files/follow", file)
	answer, err := s.open(address, file, "")
	if err != nil {
		return err
	}

	attach(w, file)
	if answer.Header.Get("Meros-Gap") == "true" {
		w.Header().Set(noteHeader, sentence(jobvars.GapNotice))
	} else if answer.Header.Get("Meros-Lost") == "true" {
		w.Header().Set(noteHeader, outputLost)
	}
	for {
		n, err := io.Copy(w, answer.Body)
		_ = answer.Body.Close()
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		if n == 0 || answer.Header.Get("Meros-End") == "true" || s.q.Method == http.MethodHead {
			return nil
		}

		answer, err = s.open(address+"&at="+url.QueryEscape(answer.Header.Get("Meros-Next")), file, "")
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		if answer.Header.Get("Meros-Lost") == "true" { // the task prints faster than the browser reads
			_ = answer.Body.Close()
			panic(http.ErrAbortHandler)
		}
	}
}
