package s3

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// abandonedAfter far exceeds the 15 minutes by which S3 lets a client's clock differ from its own.
	abandonedAfter = time.Hour
	pageSize       = 1000
)

// AbortAbandoned aborts the multipart uploads below prefix that have had no new part for an hour.
// A leader that dies leaves them, and their parts are billed although no listing of files shows them.
// This process's failed uploads go at any age. It returns how many the bucket refused to abort.
func (s *store) AbortAbandoned(ctx context.Context, prefix string) (refused int, failure error) {
	var last minio.ListMultipartUploadsResult
	for {
		client, err := s.clients.get(ctx)
		if err != nil {
			return refused, err
		}
		page, err := client.ListMultipartUploads(ctx, s.bucket, s.prefix+prefix, last.NextKeyMarker, last.NextUploadIDMarker, "", pageSize)
		if err != nil {
			return refused, fmt.Errorf("list multipart uploads: %w", err)
		}
		for _, upload := range page.Uploads {
			abandoned, err := s.abortIfAbandoned(ctx, client, upload)
			if abandoned && err != nil && !isTransient(err) {
				refused++
			}
			if minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
				failure = cmp.Or(failure, err)
			}
		}
		advanced := page.NextKeyMarker != last.NextKeyMarker || page.NextUploadIDMarker != last.NextUploadIDMarker
		if !page.IsTruncated || !advanced {
			return refused, failure
		}
		last = page
	}
}

func (s *store) abortIfAbandoned(ctx context.Context, client minio.Core, upload minio.ObjectMultipartInfo) (abandoned bool, err error) {
	leftOver := s.leftovers.remove(upload.UploadID)
	if !leftOver {
		if abandoned, err = s.isAbandoned(ctx, client, upload); !abandoned {
			return false, err
		}
	}
	err = s.abort(ctx, upload.Key, upload.UploadID)
	if err != nil && leftOver {
		s.leftovers.add(upload.Key, upload.UploadID)
	}
	return true, err
}

// isAbandoned looks at the parts, because another process, such as meros files move, may be uploading.
func (s *store) isAbandoned(ctx context.Context, client minio.Core, upload minio.ObjectMultipartInfo) (bool, error) {
	if _, own := s.uploading.Load(upload.UploadID); own || time.Since(upload.Initiated) < abandonedAfter {
		return false, nil
	}
	for marker := 0; ; {
		page, err := client.ListObjectParts(ctx, s.bucket, upload.Key, upload.UploadID, marker, pageSize)
		if err != nil {
			return false, err
		}
		for _, part := range page.ObjectParts {
			if time.Since(part.LastModified) < abandonedAfter {
				return false, nil
			}
		}
		if !page.IsTruncated || page.NextPartNumberMarker <= marker {
			return true, nil
		}
		marker = page.NextPartNumberMarker
	}
}
