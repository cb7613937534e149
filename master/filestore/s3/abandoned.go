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
func (s *store) AbortAbandoned(ctx context.Context, prefix string) error {
	var last minio.ListMultipartUploadsResult
	var failure error
	for {
		client, err := s.clients.get(ctx)
		if err != nil {
			return err
		}
		page, err := client.ListMultipartUploads(ctx, s.bucket, s.prefix+prefix, last.NextKeyMarker, last.NextUploadIDMarker, "", pageSize)
		if err != nil {
			return fmt.Errorf("list multipart uploads: %w", err)
		}
		for _, upload := range page.Uploads {
			abandoned, err := s.isAbandoned(ctx, client, upload)
			if abandoned {
				err = client.AbortMultipartUpload(ctx, s.bucket, upload.Key, upload.UploadID)
			}
			if minio.ToErrorResponse(err).Code != minio.NoSuchUpload {
				failure = cmp.Or(failure, err)
			}
		}
		advanced := page.NextKeyMarker != last.NextKeyMarker || page.NextUploadIDMarker != last.NextUploadIDMarker
		if !page.IsTruncated || !advanced {
			return failure
		}
		last = page
	}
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
