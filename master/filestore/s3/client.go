package s3

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/meros-project/meros/internal/base/httpclient"
)

const (
	fallbackRegion  = "us-east-1"
	rediscoverAfter = time.Minute
)

// clients provides a client with current keys and the bucket's region.
type clients struct {
	bucket   string
	keys     *keyCache
	regional minio.Core
	fallback minio.Core // for a server that does not reveal the region

	mu            sync.Mutex
	fallbackUntil time.Time
}

func newClients(cfg Config, dial httpclient.DialFunc) (*clients, error) {
	endpoint := parseOrigin(cmp.Or(cfg.Endpoint, "https://s3.amazonaws.com"))
	if endpoint == nil || endpoint.User != nil {
		return nil, errors.New("the endpoint is malformed (allowed: https://HOST[:PORT] or http://HOST[:PORT])")
	}
	proxy := parseOrigin(cfg.Proxy)
	if proxy == nil && cfg.Proxy != "" { // not quoted, because it may hold a password
		return nil, errors.New("the proxy is malformed (allowed: http://[USER:PASSWORD@]HOST[:PORT], or the same with https)")
	}
	keys, err := newKeyCache(cfg)
	if err != nil {
		return nil, err
	}
	transport := httpclient.Transport(httpclient.Options{TLS: cfg.TLS, Proxy: proxy, Dial: dial, IdlePerHost: 16, HeaderTimeout: time.Minute})
	reporting := httpclient.Reporting(&closingLost{next: transport})
	inRegion := func(region string) (minio.Core, error) {
		client, err := minio.New(endpoint.Host, &minio.Options{Secure: endpoint.Scheme == "https", MaxRetries: 2,
			Region: region, CustomRegionViaURL: regionInName, Creds: credentials.New(keys), Transport: reporting})
		if err == nil && cfg.Endpoint != "" {
			client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack.")) // or it changes Amazon's host name
		}
		return minio.Core{Client: client}, err
	}
	c := &clients{bucket: cfg.Bucket, keys: keys}
	if c.regional, err = inRegion(cfg.Region); err != nil {
		return nil, err
	}
	if keepsHost(*endpoint, cfg) {
		c.regional.SetS3TransferAccelerate(endpoint.Host) // this only fixes the host name
	}
	c.fallback, err = inRegion(fallbackRegion)
	return c, err
}

// parseOrigin returns nil unless text is an http or https URL without a path.
func parseOrigin(text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil || !slices.Contains([]string{"http", "https"}, u.Scheme) {
		return nil
	}
	if u.Host == "" || strings.Trim(u.Path, "/") != "" {
		return nil
	}
	return u
}

// regionInName returns the region in the name of one of Amazon's endpoints. The library alone would
// take "accelerate" for one.
func regionInName(endpoint url.URL) string {
	return regexp.MustCompile(`[a-z]+(-[a-z]+)+-\d+$`).FindString(s3utils.GetRegionFromURL(endpoint))
}

// keepsHost reports whether requests should go to one of Amazon's regional endpoints as it is given.
// The library would send those for a region that it does not know to us-east-1.
func keepsHost(endpoint url.URL, cfg Config) bool {
	region := regionInName(endpoint)
	inRegion := region != "" && cmp.Or(cfg.Region, region) == region
	ordinary := strings.HasPrefix(endpoint.Host, "s3.")
	return inRegion && ordinary && !strings.Contains(cfg.Bucket, ".") // it refuses a fixed host for such buckets
}

// get returns the client for the next request.
func (c *clients) get(ctx context.Context) (minio.Core, error) {
	if err := c.keys.renew(ctx); err != nil {
		return minio.Core{}, err
	}
	c.mu.Lock()
	refused := time.Now().Before(c.fallbackUntil)
	c.mu.Unlock()
	if refused {
		return c.fallback, nil
	}
	_, err := c.regional.GetBucketLocation(ctx, c.bucket) // makes no request once the region is known
	if err == nil || isTransient(err) || s3utils.IsAmazonEndpoint(*c.regional.EndpointURL()) {
		return c.regional, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fallbackUntil = time.Now().Add(rediscoverAfter)
	return c.fallback, nil
}

// isTransient reports whether a request may succeed if it is repeated.
func isTransient(err error) bool {
	if _, network := errors.AsType[*url.Error](err); network {
		return true
	}
	answer := minio.ToErrorResponse(err)
	switch answer.StatusCode {
	case http.StatusRequestTimeout, http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented:
		return false
	}
	// These codes also come with the statuses 200 and 400.
	return answer.StatusCode >= 500 || slices.Contains([]string{"SlowDown", "InternalError", "RequestTimeout", "ExpiredToken"}, answer.Code)
}
