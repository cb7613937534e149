package task

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"sync"

	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/offer"
)

// WithFiles returns a context with which WriteFile and File.Open use the files of this Inline. They
// are in a temporary directory until Close.
func (run *Inline) WithFiles(ctx context.Context) context.Context {
	return files.NewContext(ctx, &files.Client{Transport: &run.files})
}

// Close deletes the files, if there are any.
func (run *Inline) Close() error {
	run.files.mu.Lock()
	defer run.files.mu.Unlock()
	return os.RemoveAll(run.files.dir)
}

// inlineFiles answers a client of the file store from a directory.
type inlineFiles struct {
	mu  sync.Mutex
	dir string // empty until the first file
}

func (s *inlineFiles) path(digest string) (_ string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir == "" {
		s.dir, err = os.MkdirTemp("", "meros-inline-")
		runtime.AddCleanup(s, func(dir string) { _ = os.RemoveAll(dir) }, s.dir) // for those who do not call Close
	}
	return filepath.Join(s.dir, digest), err
}

func (s *inlineFiles) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := s.serve(r)
	if err != nil {
		return nil, files.Errorf(http.StatusGone, "%v", err)
	}
	return &http.Response{StatusCode: http.StatusOK, Body: body}, nil
}

func (s *inlineFiles) serve(r *http.Request) (io.ReadCloser, error) {
	ref := files.Ref{Space: files.SpaceOf(""), MAC: strings.Repeat("0", 32),
		Content: files.Content{Kind: files.Kind(r.URL.Query().Get("kind")), Digest: path.Base(r.URL.Path), Size: r.ContentLength}}
	if r.Method != http.MethodPut {
		ref, _ = files.Parse(offer.FileRef(ref.Digest)) // the client has checked it
	}
	name, err := s.path(ref.Digest)
	if err != nil {
		return nil, err
	}
	if r.Method != http.MethodPut {
		return os.Open(name)
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600) // if it exists, it gets the same bytes
	if err != nil {
		return nil, err
	}
	if r.Body != nil {
		_, err = io.Copy(f, r.Body)
	}
	answer, _ := json.Marshal(files.Stored{Ref: ref.Text()})
	return io.NopCloser(bytes.NewReader(answer)), errors.Join(err, f.Close())
}
