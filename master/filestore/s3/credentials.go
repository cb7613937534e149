package s3

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/meros-project/meros/offer"
)

const (
	// renewTimeout is shorter than the leader's probe of the store, which can then use the old keys.
	renewTimeout     = 8 * time.Second
	minRenewInterval = 5 * time.Second
	maxRenewInterval = 15 * time.Minute
)

// Credentials are the keys that sign requests.
type Credentials struct {
	AccessKey    string
	SecretKey    offer.Secret
	SessionToken offer.Secret // of temporary keys
	Expires      time.Time    // zero means never
}

func (c Credentials) complete() bool { return c.AccessKey != "" && len(c.SecretKey) > 0 }

func (c Credentials) valid() bool {
	return c.complete() && (c.Expires.IsZero() || time.Now().Before(c.Expires))
}

// A keyCache holds the current keys. Renewing is a step of its own, because the library gives a
// credentials.Provider no context.
type keyCache struct {
	fetch func(context.Context) (Credentials, error) // nil for fixed keys

	renewing chan struct{} // a lock for due and failure, held during a fetch
	due      time.Time
	failure  error // of the last fetch

	mu   sync.Mutex
	keys Credentials
}

func newKeyCache(cfg Config) (*keyCache, error) {
	fixed := Credentials{AccessKey: cfg.AccessKey, SecretKey: cfg.SecretKey, SessionToken: cfg.SessionToken}
	anyFixed := len(fixed.AccessKey)+len(fixed.SecretKey)+len(fixed.SessionToken) > 0
	switch {
	case cfg.Credentials == nil && !fixed.complete():
		return nil, errors.New("an access key and a secret key are required, or Credentials")
	case cfg.Credentials != nil && anyFixed:
		return nil, errors.New("both Credentials and fixed keys are set (allowed: one of them)")
	}
	return &keyCache{fetch: cfg.Credentials, keys: fixed, renewing: make(chan struct{}, 1)}, nil
}

func (c *keyCache) current() Credentials {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys
}

// renew fetches keys if that is due. It fails only if no valid keys are left.
func (c *keyCache) renew(ctx context.Context) error {
	inProgress := len(c.renewing) > 0
	if c.fetch == nil || inProgress && c.current().valid() {
		return nil
	}
	select {
	case c.renewing <- struct{}{}:
		defer func() { <-c.renewing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if !time.Now().Before(c.due) {
		interval, err := c.replaceKeys(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		c.failure = err
		c.due = time.Now().Add(max(interval, minRenewInterval))
	}
	if c.failure != nil && !c.current().valid() {
		return fmt.Errorf("get the bucket's credentials: %v", c.failure) // fs.ErrNotExist would mean a missing file
	}
	return nil
}

// replaceKeys returns how long the new keys are to be used.
func (c *keyCache) replaceKeys(ctx context.Context) (time.Duration, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, renewTimeout, fmt.Errorf("no answer in %v", renewTimeout))
	defer cancel()
	keys, err := c.fetch(ctx)
	switch {
	case err != nil:
		return 0, err
	case !keys.complete():
		return 0, errors.New("the access key or the secret key is missing")
	case !keys.valid():
		return 0, fmt.Errorf("the new keys expired at %s", keys.Expires.UTC().Format(time.RFC3339))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keys = keys
	if keys.Expires.IsZero() {
		return maxRenewInterval, nil
	}
	return min(time.Until(keys.Expires)/2, maxRenewInterval), nil
}

// Retrieve implements credentials.Provider.
func (c *keyCache) Retrieve() (credentials.Value, error) {
	keys := c.current()
	return credentials.Value{AccessKeyID: keys.AccessKey, SecretAccessKey: string(keys.SecretKey),
		SessionToken: string(keys.SessionToken), SignerType: credentials.SignatureV4}, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *keyCache) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return c.Retrieve()
}

// IsExpired keeps the library from caching keys itself.
func (*keyCache) IsExpired() bool { return true }
