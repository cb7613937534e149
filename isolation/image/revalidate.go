package image

import (
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
)

// errUnchanged ends a pull whose reference still stands for the cached image.
var errUnchanged = errors.New("the cached image is current")

// A deletedTagError says that a source has no manifest for the tag of a cached image.
type deletedTagError struct{ error }

// A revalidator precedes the GET of a cached image's manifest with a HEAD, which Docker Hub does not
// count as a pull. It is a transport so that it works with any Opener, and with its authorization.
type revalidator struct {
	next   http.RoundTripper
	tag    string // or the digest in the reference
	digest string // that the tag last had

	unchanged atomic.Bool
	deleted   atomic.Bool // the GET was answered with 404
}

func (v *revalidator) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Method != http.MethodGet || !strings.HasSuffix(req.URL.Path, "/manifests/"+v.tag) {
		return v.next.RoundTrip(req)
	}
	head := req.Clone(req.Context())
	head.Method = http.MethodHead
	resp, err := v.next.RoundTrip(head)
	if err != nil {
		return nil, err
	}
	switch resp.StatusCode {
	case http.StatusUnauthorized, http.StatusTooManyRequests, http.StatusServiceUnavailable:
		return resp, nil // the client logs in or waits, and asks again
	}
	_ = resp.Body.Close()
	if resp.StatusCode == http.StatusOK && resp.Header.Get("Docker-Content-Digest") == v.digest {
		v.unchanged.Store(true)
		return nil, errUnchanged
	}

	resp, err = v.next.RoundTrip(req)
	v.deleted.Store(err == nil && resp.StatusCode == http.StatusNotFound)
	return resp, err
}
