package console

import (
	"bytes"
	"cmp"
	"net/http"
	"net/url"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// maxStoredRows is how many of a job's stored files its page lists.
const maxStoredRows = 200

type storedRow struct {
	Path, Link string
	Size       int64
}

// addFiles links the files of a tree that the job has stored.
func (p *batchJobPage) addFiles(s *Server, r *http.Request, ref offer.FileRef) {
	if ref == "" {
		return
	}
	answer := &bufferedAnswer{header: http.Header{}}
	s.serveStored(answer, r, string(ref), "")
	tree, err := files.ParseTree(answer.Bytes())
	if err != nil || cmp.Or(answer.status, http.StatusOK) != http.StatusOK {
		p.Problem = "The job's files cannot be read from the file store."
	}
	for _, e := range tree.Entries {
		switch {
		case e.Ref == "":
		case len(p.Files) >= maxStoredRows:
			p.MoreFiles++
		default:
			p.Files = append(p.Files, storedRow{e.Path, link("download", "ref", string(ref), "file", e.Path), e.Size()})
		}
	}
}

// serveStored answers with a tree, or a file in it, as the file store does for this reader.
func (s *Server) serveStored(w http.ResponseWriter, r *http.Request, ref, file string) {
	if _, err := files.Parse(offer.FileRef(ref)); err != nil || s.src.Files == nil {
		replyError(w, failf(http.StatusBadRequest, "The parameter ref is %.40q (allowed: a reference to stored files).", ref))
		return
	}
	r = r.Clone(r.Context())
	r.URL = &url.URL{Path: files.Path + "/" + ref}
	if file != "" {
		r.URL.RawQuery = url.Values{"path": {file}}.Encode()
	}
	w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	s.src.Files(w, r)
}

type bufferedAnswer struct {
	bytes.Buffer
	header http.Header
	status int
}

func (b *bufferedAnswer) Header() http.Header    { return b.header }
func (b *bufferedAnswer) WriteHeader(status int) { b.status = status }
