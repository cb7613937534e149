package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/egress"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/base/silence"
)

// CheckURL refuses a URL to which a Poster would not post.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return errors.New("must be http:// or https:// with a host, and without a user")
	}
	return egress.CheckClientHost(u.Hostname())
}

// A Poster sends JSON webhooks to URLs that clients chose. It refuses link-local and cloud metadata
// addresses, whatever name resolves to them, and follows no redirects. It is safe for concurrent
// use.
type Poster struct {
	client   *http.Client
	timeout  time.Duration
	badProxy error // fails every Post, which would otherwise bypass the proxy
}

// NewPoster makes a Poster; timeout bounds how long a Post may make no progress, apart from the
// look-up of the host. Close it when done.
func NewPoster(timeout time.Duration) *Poster {
	d := dial.Dialer{Control: func(ctx context.Context, network, address string, c syscall.RawConn) error {
		if egress.ClientPolicy().Control(ctx, network, address, c) != nil {
			return fmt.Errorf("%s is not an allowed webhook address", address)
		}
		return nil
	}}
	return &Poster{client: httpclient.New(httpclient.Options{Dial: d.DialContext, IdlePerHost: 1}), timeout: timeout}
}

// Proxy names the HTTP proxies for webhooks. The zero value connects directly. The library does not
// read the environment; meros chronos fills it from HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
type Proxy struct {
	// HTTP and HTTPS are the proxies' URLs for each scheme: [SCHEME://][USER:PASSWORD@]HOST[:PORT].
	HTTP, HTTPS string
	// NoProxy lists the hosts, domains and networks that are reached directly, with commas, as in
	// NO_PROXY. Loopback always is.
	NoProxy string
}

// NewProxiedPoster is NewPoster for URLs that the operator chose. It checks a host's addresses before
// it asks the proxy, but passes on a name that only the proxy can resolve.
func NewProxiedPoster(timeout time.Duration, proxy Proxy) *Poster {
	if proxy.HTTP == "" && proxy.HTTPS == "" {
		return NewPoster(timeout)
	}

	through := egress.Proxy{HTTP: proxy.HTTP, HTTPS: proxy.HTTPS, NoProxy: proxy.NoProxy, ResolvesNames: true}
	client := httpclient.New(httpclient.Options{Wrap: func(http.RoundTripper) http.RoundTripper {
		return &egress.Transport{Policy: egress.ClientPolicy(), Proxy: through, Timeout: timeout}
	}})
	return &Poster{client: client, timeout: timeout, badProxy: through.Validate()}
}

// Close closes idle connections.
func (p *Poster) Close() { p.client.CloseIdleConnections() }

// Post posts JSON, with basic authentication if user is not empty. A status of 300 or more is an error.
// Errors name only the host, because the rest of a webhook's URL is often its credential.
func (p *Poster) Post(ctx context.Context, url, user, password string, json []byte) error {
	if p.badProxy != nil {
		return fmt.Errorf("web: Proxy.%w", p.badProxy)
	}
	if p.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = silence.Limit(ctx, p.timeout)
		defer cancel()
	}

	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(json))
	if err != nil || r.URL.Host == "" {
		return errors.New("the webhook's URL is malformed (allowed: http:// or https:// with a host)")
	}
	r.Header.Set("Content-Type", "application/json")
	if user != "" {
		r.SetBasicAuth(user, password)
	}

	answer, err := p.client.Do(r)
	if err != nil {
		return describeFailure(err, r.URL.Host)
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, 64<<10) // so that the connection can be used again
	if answer.StatusCode >= 300 {
		return statusError{
			error:      fmt.Errorf("%s answers %s", r.URL.Host, answer.Status),
			code:       answer.StatusCode,
			retryAfter: httpclient.RetryAfter(answer.Header, maxRetryAfter),
		}
	}
	return nil
}

// describeFailure puts the host in place of the URL in an error of an http.Client.
func describeFailure(err error, host string) error {
	if errors.As(err, new(*egress.RefusedError)) { // its text speaks of a slave
		return fmt.Errorf("%s is not an allowed webhook address", host)
	}
	if failure, ok := errors.AsType[*url.Error](err); ok {
		failure.URL = host
	}
	return err
}

const maxRetryAfter = time.Hour

type statusError struct {
	error
	code       int
	retryAfter time.Duration
}

// Temporary reports whether the same request may succeed later.
func (e statusError) Temporary() bool {
	return e.code == http.StatusRequestTimeout || e.code == http.StatusTooManyRequests || e.code >= 500
}

// RetryAfter returns how long the server has asked to be left alone; at most zero if it has not.
func (e statusError) RetryAfter() time.Duration { return e.retryAfter }
