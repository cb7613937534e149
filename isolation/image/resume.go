package image

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// A download that breaks or stalls is resumed maxResumes times in a row, after a pause that doubles from
// resumePause. Each resumeProgress that arrives starts the count again.
const (
	resumeProgress = 1 << 20
	// mirrorStall is how long a mirror may be silent inside a layer. It is not resumed then, since the
	// registry is the better second try.
	mirrorStall = 15 * time.Second

	maxResumes  = 3
	resumePause = 100 * time.Millisecond
)

// A resumingReader reads a blob, and opens it again where a read failed. The caller checks the
// digest of the whole. Close may be called during a Read.
type resumingReader struct {
	ctx          context.Context
	open         func(context.Context) (io.ReadCloser, error)
	offset, size int64
	resumes      int
	resumedAt    int64 // the offset
	fromMirror   bool
	failure      error // that has ended the download

	mu   sync.Mutex
	body io.ReadCloser
}

func openResuming(ctx context.Context, l *layer) (*resumingReader, error) {
	body, err := l.open(ctx)
	if err != nil {
		return nil, err
	}
	return &resumingReader{ctx: ctx, open: l.open, size: l.size, fromMirror: l.fromMirror, body: body}, nil
}

var errStalled = errors.New("no data")

// A watchedBody is closed when a read takes longer than limit.
type watchedBody struct {
	io.ReadCloser
	limit time.Duration
}

func (w watchedBody) Read(b []byte) (int, error) {
	stalled := time.AfterFunc(w.limit, func() { _ = w.Close() })
	n, err := w.ReadCloser.Read(b)
	if !stalled.Stop() {
		err = fmt.Errorf("%w for %v", errStalled, w.limit)
	}
	return n, err
}

func (r *resumingReader) watched() watchedBody {
	if r.fromMirror {
		return watchedBody{r.body, mirrorStall}
	}
	return watchedBody{r.body, registryStall}
}

func (r *resumingReader) Read(b []byte) (int, error) {
	if r.failure != nil {
		return 0, r.failure
	}
	n, err := r.watched().Read(b)
	r.offset += int64(n)
	if err == nil || err == io.EOF || r.offset >= r.size {
		return n, err
	}
	if r.offset-r.resumedAt >= resumeProgress {
		r.resumes = 0
	}
	r.resumedAt = r.offset
	for r.resumes < maxResumes && !(r.fromMirror && errors.Is(err, errStalled)) {
		select {
		case <-time.After(resumePause << r.resumes):
		case <-r.ctx.Done():
			return n, r.ctx.Err()
		}
		r.resumes++
		if err = r.reopen(); err == nil {
			return n, nil
		}
	}
	r.failure = fmt.Errorf("the download broke off at byte %d of %d, after %d retries: %w", r.offset, r.size, r.resumes, err)
	return n, r.failure
}

func (r *resumingReader) reopen() error {
	body, err := r.open(r.ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	_ = r.body.Close()
	r.body = body
	r.mu.Unlock()
	if seeker, ok := body.(io.Seeker); ok { // the registry serves ranges
		_, err = seeker.Seek(r.offset, io.SeekStart)
	} else {
		_, err = io.CopyN(io.Discard, r.watched(), r.offset)
	}
	return err
}

func (r *resumingReader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.body.Close()
}
