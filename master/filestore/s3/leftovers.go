package s3

import (
	"context"
	"errors"
	"sync"

	"github.com/minio/minio-go/v7"
)

// maxLeftovers bounds the memory. Further uploads are found by their age, like another process's.
const maxLeftovers = 1000

// leftovers has this process's multipart uploads that failed and could not be aborted.
type leftovers struct {
	mu      sync.Mutex
	objects map[string]string // by upload ID
}

func (l *leftovers) add(object, id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.objects == nil {
		l.objects = map[string]string{}
	}
	if len(l.objects) < maxLeftovers {
		l.objects[id] = object
	}
}

// take removes an upload of the object, and returns its ID.
func (l *leftovers) take(object string) (id string, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, other := range l.objects {
		if other == object {
			delete(l.objects, id)
			return id, true
		}
	}
	return "", false
}

// remove reports whether the upload was left over.
func (l *leftovers) remove(id string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, found := l.objects[id]
	delete(l.objects, id)
	return found
}

// abort discards an upload. One that is already gone is no error.
func (s *store) abort(ctx context.Context, object, id string) error {
	client, err := s.clients.get(ctx)
	if err == nil {
		err = client.AbortMultipartUpload(ctx, s.bucket, object, id)
	}
	if minio.ToErrorResponse(err).Code == minio.NoSuchUpload {
		return nil
	}
	return err
}

// beginUpload returns the ID of an upload for the object. It reuses one that still cannot be aborted,
// or each retry of a sender would add billed parts. New parts replace those of the same number.
func (s *store) beginUpload(ctx context.Context, object string) (string, error) {
	id, found := s.leftovers.take(object)
	if found && s.abort(ctx, object, id) != nil {
		return id, nil
	}
	client, err := s.clients.get(ctx)
	if err != nil {
		return "", err
	}
	return client.NewMultipartUpload(ctx, s.bucket, object, minio.PutObjectOptions{})
}

// discardUpload aborts an upload that has failed, even if ctx has ended, or records it as left over.
func (s *store) discardUpload(ctx context.Context, object, id string, failure error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
	defer cancel()
	err := s.retry(ctx, func(minio.Core) error { return s.abort(ctx, object, id) })
	answer, _ := errors.AsType[minio.ErrorResponse](failure)
	reusable := answer.Code != minio.NoSuchUpload && answer.Code != minio.InvalidPart
	if err != nil && reusable {
		s.leftovers.add(object, id)
	}
}
