package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"syscall"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/errcode"
	"oras.land/oras-go/v2/registry/remote/retry"

	"github.com/meros-project/meros/internal/base/httpclient"
)

const (
	dockerManifest = "application/vnd.docker.distribution.manifest.v2+json"
	dockerList     = "application/vnd.docker.distribution.manifest.list.v2+json"
)

// maxWait bounds one pause between two attempts.
const maxWait = 30 * time.Second

// retryPolicy retries timeouts, refused and reset connections, 408, 429 and 5xx five times, after
// 0.25 s to 4 s, or after the answer's Retry-After.
func retryPolicy() retry.Policy {
	return &retry.GenericPolicy{Retryable: isTransient, Backoff: backoff, MaxWait: maxWait, MaxRetry: 5}
}

func isTransient(resp *http.Response, err error) (bool, error) {
	if errors.Is(err, syscall.ECONNREFUSED) { // as during the registry's restart
		return true, nil
	}
	return retry.DefaultPredicate(resp, err)
}

func backoff(attempt int, resp *http.Response) time.Duration {
	if resp != nil {
		if wait := httpclient.RetryAfter(resp.Header, maxWait); wait > 0 {
			return wait
		}
	}
	return retry.DefaultBackoff(attempt, nil)
}

// explainRefusal adds advice if the registry wants a login, as some also do for a misspelled name.
func explainRefusal(err error, user string) error {
	answer, answered := errors.AsType[*errcode.ErrorResponse](err)
	unauthorized := answered && answer.StatusCode == http.StatusUnauthorized
	switch {
	case !unauthorized:
		return err
	case user == "":
		return fmt.Errorf("is private or missing, and the slave has no login for this host (see its --image-credentials): %w", err)
	}
	return fmt.Errorf("is missing, or the slave's login may not read it (see its --image-credentials): %w", err)
}

// Open opens an image; it is an image.Opener. With the user "<token>", password is an identity token.
// The client decides which addresses may be reached, also as the token server that the registry names.
func Open(client *http.Client, plain bool, reference, user, password string, most int64) (
	top func(context.Context) (string, string, []byte, error),
	open func(context.Context, string, string, int64) (io.ReadCloser, error), err error) {
	name, err := registry.ParseReference(reference)
	if err != nil {
		return nil, nil, fmt.Errorf("is not the name of an image in a registry: %w", err)
	}
	repo := &remote.Repository{Reference: name, PlainHTTP: plain, MaxMetadataBytes: most,
		ManifestMediaTypes: []string{ocispec.MediaTypeImageManifest, ocispec.MediaTypeImageIndex, dockerManifest, dockerList}}
	retrying := *client
	retrying.Transport = &retry.Transport{Base: client.Transport, Policy: retryPolicy}
	repo.Client = newLoginClient(retrying, user, password)
	top = func(ctx context.Context) (string, string, []byte, error) {
		d, r, err := repo.Manifests().FetchReference(ctx, name.ReferenceOrDefault())
		if err != nil {
			return "", "", nil, explainRefusal(err, user)
		}
		defer r.Close()
		if d.Size > most {
			return "", "", nil, fmt.Errorf("manifest has %d bytes (allowed: at most %d)", d.Size, most)
		}
		b, err := content.ReadAll(r, d)
		return d.MediaType, string(d.Digest), b, err
	}
	open = func(ctx context.Context, mediaType, hash string, size int64) (io.ReadCloser, error) {
		switch mediaType {
		case ocispec.MediaTypeImageManifest, ocispec.MediaTypeImageIndex, dockerManifest, dockerList:
			// Fetch would refuse a Content-Type such as application/json. The reader checks the digest.
			_, r, err := repo.Manifests().FetchReference(ctx, hash)
			return r, err
		}
		return repo.Blobs().Fetch(ctx, ocispec.Descriptor{MediaType: mediaType, Digest: digest.Digest(hash), Size: size})
	}
	return top, open, nil
}
