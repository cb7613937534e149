// Package s3 keeps a cluster's files in a bucket of Amazon S3 or a compatible server. It is a package
// of its own so that programs without it do not link the client.
package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

const (
	urlLife            = 15 * time.Minute
	recheckBucketAfter = time.Minute
)

// Config says where the files are.
type Config struct {
	// Bucket is required, and must exist.
	Bucket string
	// Prefix is a directory in the bucket. Defaults to none.
	Prefix string
	// Endpoint is the server's URL. Defaults to Amazon's.
	Endpoint string
	// Region defaults to that in the name of one of Amazon's endpoints. Otherwise the server is asked,
	// and "us-east-1" is used if it does not say.
	Region string
	// AccessKey is required without Credentials. No credentials are searched for.
	AccessKey string
	// SecretKey is required with AccessKey.
	SecretKey offer.Secret
	// TLS configures connections to the server. Defaults to the system's authorities.
	TLS *tls.Config
	// SessionToken belongs to a temporary AccessKey. Defaults to none.
	SessionToken offer.Secret
	// Credentials supplies keys that change, in place of AccessKey. It is called when half of their
	// life has passed, or 15 minutes, one call at a time and with a context that lasts 8 s. After an
	// error the old keys serve until they expire. Tenants may see the error. Defaults to none.
	Credentials func(ctx context.Context) (Credentials, error) `json:"-"`
	// Proxy is the URL of an HTTP proxy for all requests. Defaults to none, whatever the environment says.
	Proxy string
}

type store struct {
	clients        *clients
	bucket, prefix string
	query          url.Values // for Argument
	partSize       int64      // the constant, or less in tests
	uploading      sync.Map   // has the IDs of this process's multipart uploads
	leftovers      leftovers
	bucketSeen     atomic.Value // the time.Time when checkBucket last found the bucket
}

// New returns a store. It does not connect.
func New(cfg Config) (filestore.Store, error) {
	s, err := newStore(cfg, nil)
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	return s, nil
}

func newStore(cfg Config, dial httpclient.DialFunc) (*store, error) {
	if cfg.Bucket == "" {
		return nil, errors.New("a bucket is required")
	}
	clients, err := newClients(cfg, dial)
	if err != nil {
		return nil, err
	}
	prefix := strings.TrimPrefix(strings.Trim(cfg.Prefix, "/")+"/", "/")
	query := url.Values{}
	if cfg.Endpoint != "" {
		query.Set("endpoint", cfg.Endpoint)
	}
	if cfg.Region != "" {
		query.Set("region", cfg.Region)
	}
	if !strings.Contains(cfg.Proxy, "@") && cfg.Proxy != "" { // not one with a password
		query.Set("proxy", cfg.Proxy)
	}
	return &store{clients: clients, bucket: cfg.Bucket, prefix: prefix, query: query, partSize: partSize}, nil
}

// Argument returns the store as the meros command takes it, without credentials.
func (s *store) Argument() string {
	return (&url.URL{Scheme: "s3", Host: s.bucket, Path: "/" + s.prefix, RawQuery: s.query.Encode()}).String()
}

func (s *store) String() string { return "s3://" + s.bucket + "/" + s.prefix }

func (s *store) translate(err error) error {
	switch answer := minio.ToErrorResponse(err); {
	case answer.Code == "InvalidObjectState":
		return fmt.Errorf("%w: %v", filestore.ErrArchived, err)
	case answer.Code == minio.NoSuchBucket:
		return fmt.Errorf("bucket %q does not exist: %w", s.bucket, err)
	case answer.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%w: %v", fs.ErrNotExist, err)
	}
	return err
}

func (s *store) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	if offset > 0 {
		_ = options.SetRange(offset, 0) // it is valid
	}
	client, err := s.clients.get(ctx)
	if err != nil {
		return nil, err
	}
	r, _, _, err := client.GetObject(ctx, s.bucket, s.prefix+key, options)
	return r, s.translate(err)
}

func (s *store) Size(ctx context.Context, key string) (int64, error) {
	client, err := s.clients.get(ctx)
	if err != nil {
		return 0, err
	}
	info, err := client.StatObject(ctx, s.bucket, s.prefix+key, minio.StatObjectOptions{})
	if minio.ToErrorResponse(err).StatusCode == http.StatusForbidden && s.isUnlisted(ctx, key) {
		return 0, fmt.Errorf("%w: %v", fs.ErrNotExist, err)
	}
	if minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
		err = cmp.Or(s.checkBucket(ctx, client, key), err)
	}
	return info.Size, s.translate(err)
}

// checkBucket returns an error if the server says that the bucket is missing. A 404 to HEAD does not
// say what is missing, so it repeats the request as a GET, unless it has seen the bucket recently.
func (s *store) checkBucket(ctx context.Context, client minio.Core, key string) error {
	if seen, ok := s.bucketSeen.Load().(time.Time); ok && time.Since(seen) < recheckBucketAfter {
		return nil
	}

	r, _, _, err := client.GetObject(ctx, s.bucket, s.prefix+key, minio.GetObjectOptions{})
	switch code := minio.ToErrorResponse(err).Code; {
	case err == nil: // the file has just been stored
		_ = r.Close()
	case code == minio.NoSuchBucket:
		return err
	case code == minio.NoSuchKey:
		s.bucketSeen.Store(time.Now())
	}
	return nil
}

// isUnlisted reports whether a listing works and lacks the key. Amazon answers 403 for a missing
// object to keys that may list only a prefix of the bucket.
func (s *store) isUnlisted(ctx context.Context, key string) bool {
	listed := false
	err := s.List(ctx, key, func(found string, _ int64) { listed = listed || found == key })
	return err == nil && !listed
}

func (s *store) Delete(ctx context.Context, key string) error {
	client, err := s.clients.get(ctx)
	if err != nil {
		return err
	}
	err = client.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code == minio.NoSuchKey { // from Google's storage; Amazon's succeeds
		return nil
	}
	return err
}

func (s *store) List(ctx context.Context, prefix string, found func(string, int64)) error {
	return s.listExcept(ctx, prefix, nil, found)
}

// ListUnarchived is List without the storage classes that cannot be read at once.
func (s *store) ListUnarchived(ctx context.Context, prefix string, found func(string, int64)) error {
	return s.listExcept(ctx, prefix, []string{"GLACIER", "DEEP_ARCHIVE"}, found)
}

func (s *store) listExcept(ctx context.Context, prefix string, classes []string, found func(string, int64)) error {
	client, err := s.clients.get(ctx)
	if err != nil {
		return err
	}
	for o := range client.Client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}) {
		err = cmp.Or(err, o.Err)
		if err == nil && !slices.Contains(classes, o.StorageClass) {
			found(strings.TrimPrefix(o.Key, s.prefix), o.Size)
		}
	}
	return cmp.Or(err, ctx.Err())
}

// URL returns a short-lived address of a file, from which slaves and clients download it.
func (s *store) URL(ctx context.Context, key string) (string, error) {
	client, err := s.clients.get(ctx)
	if err != nil {
		return "", err
	}
	u, err := client.PresignedGetObject(ctx, s.bucket, s.prefix+key, urlLife, nil)
	if err != nil {
		return "", err
	}
	return u.String(), nil
}
