package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/meros-project/meros/internal/base/retry"
)

const (
	partSize = 16 << 20 // is buffered for each upload
	maxParts = 10_000
	// retryFor begins with the first failure.
	retryFor     = 20 * time.Second
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 3 * time.Second
	abortTimeout = 5 * time.Second
)

// Put does not use the library's uploader, which buffers the whole file for Google's endpoint and
// cannot abort an upload whose context has ended.
func (s *store) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	if size < 0 || size > maxParts*s.partSize {
		return fmt.Errorf("s3: the size of %s is %d (allowed: 0 to %d)", key, size, maxParts*s.partSize)
	}
	r = &stickyReader{Reader: r}
	if size > s.partSize {
		return s.putMultipart(ctx, s.prefix+key, size, r)
	}
	data := make([]byte, size)
	checksum, err := readPart(r, data, true)
	if err != nil {
		return err
	}
	client, err := s.clients.get(ctx)
	if err != nil {
		return err
	}
	_, err = client.PutObject(ctx, s.bucket, s.prefix+key, bytes.NewReader(data), size, checksum, "",
		minio.PutObjectOptions{DisableContentSha256: true})
	return err
}

// A stickyReader repeats its first error, which io.ReadFull drops if it comes with the last bytes.
type stickyReader struct {
	io.Reader
	err error
}

func (r *stickyReader) Read(p []byte) (n int, err error) {
	if r.err == nil {
		n, r.err = r.Reader.Read(p)
	}
	return n, r.err
}

// readPart fills part and returns its Content-MD5. Nothing is sent before it is read whole, so a
// failed read stores nothing.
func readPart(r io.Reader, part []byte, last bool) (string, error) {
	if _, err := io.ReadFull(r, part); err != nil {
		return "", err
	}
	if last { // a reader that verifies its content may fail only at the end
		if _, err := io.CopyN(io.Discard, r, 1); err != io.EOF {
			return "", cmp.Or(err, errors.New("s3: the content is longer than its stated size"))
		}
	}
	sum := md5.Sum(part)
	return base64.StdEncoding.EncodeToString(sum[:]), nil
}

func (s *store) putMultipart(ctx context.Context, object string, size int64, r io.Reader) error {
	id, err := s.beginUpload(ctx, object)
	if err != nil {
		return err
	}
	s.uploading.Store(id, true)
	defer s.uploading.Delete(id)
	if err = s.sendParts(ctx, object, id, size, r); err != nil {
		s.discardUpload(ctx, object, id, err)
	}
	return err
}

// sendParts sends the content of an upload, and completes it.
func (s *store) sendParts(ctx context.Context, object, id string, size int64, r io.Reader) error {
	var parts []minio.CompletePart
	buffer := make([]byte, s.partSize)
	for left := size; left > 0; left -= s.partSize {
		data := buffer[:min(left, s.partSize)]
		checksum, err := readPart(r, data, left <= s.partSize)
		if err != nil {
			return err
		}
		part := minio.CompletePart{PartNumber: len(parts) + 1}
		err = s.retry(ctx, func(client minio.Core) error {
			sent, err := client.PutObjectPart(ctx, s.bucket, object, id, part.PartNumber, bytes.NewReader(data), int64(len(data)),
				minio.PutObjectPartOptions{Md5Base64: checksum, DisableContentSha256: true})
			part.ETag = sent.ETag
			return err
		})
		if err != nil {
			return fmt.Errorf("upload part %d: %w", part.PartNumber, err)
		}
		parts = append(parts, part)
	}
	return s.retry(ctx, func(client minio.Core) error {
		_, err := client.CompleteMultipartUpload(ctx, s.bucket, object, id, parts, minio.PutObjectOptions{})
		if minio.ToErrorResponse(err).Code == minio.NoSuchUpload { // an earlier answer may have been lost
			if info, missing := client.StatObject(ctx, s.bucket, object, minio.StatObjectOptions{}); missing == nil && info.Size == size {
				return nil
			}
		}
		return err
	})
}

// retry repeats a request whose failure would waste the parts before it. Other requests fail fast,
// so that an outage is noticed.
func (s *store) retry(ctx context.Context, request func(minio.Core) error) error {
	var failed time.Time
	backoff := retry.Backoff{First: firstBackoff, Max: maxBackoff}
	for {
		client, err := s.clients.get(ctx)
		if err == nil {
			err = request(client)
		}
		if failed.IsZero() {
			failed = time.Now()
		}
		if !isTransient(err) || time.Since(failed) > retryFor {
			return err
		}
		if half := backoff.Next() / 2; !retry.Sleep(ctx, half+rand.N(half)) {
			return ctx.Err()
		}
	}
}
