package image

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"
)

// A download that breaks or stalls is resumed maxResumes times, after a pause that doubles from resumePause.
const (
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

	mu   sync.Mutex
	body io.ReadCloser
}

func openResuming(ctx context.Context, l *layer) (io.ReadCloser, error) {
	body, err := l.open(ctx)
	if err != nil {
		return nil, err
	}
	return &resumingReader{ctx: ctx, open: l.open, size: l.size, body: body}, nil
}

func (r *resumingReader) Read(b []byte) (int, error) {
	body := r.body
	stalled := time.AfterFunc(registryStall, func() { _ = body.Close() })
	n, err := body.Read(b)
	if !stalled.Stop() {
		err = fmt.Errorf("no data for %v", registryStall)
	}
	r.offset += int64(n)
	if err == nil || err == io.EOF || r.offset >= r.size {
		return n, err
	}
	for r.resumes < maxResumes {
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
	return n, fmt.Errorf("the download broke off at byte %d of %d, after %d retries: %w", r.offset, r.size, maxResumes, err)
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
		_, err = io.CopyN(io.Discard, body, r.offset)
	}
	return err
}

func (r *resumingReader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.body.Close()
}
