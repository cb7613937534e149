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
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/master/filestore"
	"github.com/meros-project/meros/offer"
)

const (
	partSize = 16 << 20 // is buffered for each upload
	urlLife  = 15 * time.Minute
)

// Config says where the files are.
type Config struct {
	// Bucket is required, and must exist.
	Bucket string
	// Prefix is a directory in the bucket. Defaults to none.
	Prefix string
	// Endpoint is the server's URL. Defaults to Amazon's.
	Endpoint string
	// Region defaults to "us-east-1".
	Region string
	// AccessKey is required. No credentials are searched for.
	AccessKey string
	// SecretKey is required.
	SecretKey offer.Secret
	// TLS configures connections to the server. Defaults to the system's authorities.
	TLS *tls.Config
}

type store struct {
	client         minio.Core
	bucket, prefix string
}

// New returns a store. It does not connect.
func New(cfg Config) (filestore.Store, error) {
	u, err := url.Parse(cmp.Or(cfg.Endpoint, "https://s3.amazonaws.com"))
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "":
		return nil, errors.New("s3: the endpoint is malformed (allowed: https://HOST[:PORT] or http://HOST[:PORT])")
	case cfg.Bucket == "" || cfg.AccessKey == "" || len(cfg.SecretKey) == 0:
		return nil, errors.New("s3: a bucket, an access key and a secret key are required")
	}
	client, err := minio.New(u.Host, &minio.Options{Secure: u.Scheme == "https", Region: cmp.Or(cfg.Region, "us-east-1"), MaxRetries: 2,
		Creds: credentials.NewStaticV4(cfg.AccessKey, string(cfg.SecretKey), ""),
		Transport: httpclient.Transport(httpclient.Options{TLS: cfg.TLS, IdlePerHost: 16, HeaderTimeout: time.Minute,
			Dial: (&net.Dialer{Timeout: 5 * time.Second}).DialContext})})
	if err != nil {
		return nil, fmt.Errorf("s3: %w", err)
	}
	return &store{minio.Core{Client: client}, cfg.Bucket, strings.TrimPrefix(strings.Trim(cfg.Prefix, "/")+"/", "/")}, nil
}

func (s *store) String() string { return "s3://" + s.bucket + "/" + s.prefix }

func translate(err error) error {
	if err != nil && minio.ToErrorResponse(err).StatusCode == http.StatusNotFound {
		return fmt.Errorf("%w: %v", fs.ErrNotExist, err)
	}
	return err
}

func (s *store) Put(ctx context.Context, key string, size int64, r io.Reader) error {
	// With a checksum the client reads each part whole before it sends it, so a failed read stores nothing.
	_, err := s.client.Client.PutObject(ctx, s.bucket, s.prefix+key, r, size,
		minio.PutObjectOptions{PartSize: partSize, SendContentMd5: true, DisableContentSha256: true})
	return err
}

func (s *store) Get(ctx context.Context, key string, offset int64) (io.ReadCloser, error) {
	var options minio.GetObjectOptions
	if offset > 0 {
		_ = options.SetRange(offset, 0) // it is valid
	}
	r, _, _, err := s.client.GetObject(ctx, s.bucket, s.prefix+key, options)
	return r, translate(err)
}

func (s *store) Size(ctx context.Context, key string) (int64, error) {
	info, err := s.client.StatObject(ctx, s.bucket, s.prefix+key, minio.StatObjectOptions{})
	return info.Size, translate(err)
}

func (s *store) Delete(ctx context.Context, key string) error {
	return s.client.RemoveObject(ctx, s.bucket, s.prefix+key, minio.RemoveObjectOptions{})
}

func (s *store) List(ctx context.Context, prefix string, found func(string, int64)) (err error) {
	for o := range s.client.Client.ListObjects(ctx, s.bucket, minio.ListObjectsOptions{Prefix: s.prefix + prefix, Recursive: true}) {
		if err = cmp.Or(err, o.Err); err == nil {
			found(strings.TrimPrefix(o.Key, s.prefix), o.Size)
		}
	}
	return cmp.Or(err, ctx.Err())
}

// URL returns a short-lived address of a file, from which slaves and clients download it.
func (s *store) URL(ctx context.Context, key string) (string, error) {
	u, err := s.client.PresignedGetObject(ctx, s.bucket, s.prefix+key, urlLife, nil)
	if err != nil {
		return "", err
	}
	return u.String(), nil
}
