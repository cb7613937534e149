package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"syscall"
	"time"
)

// secrets are addresses outside of the links at which clouds tell a machine its secrets, and the name of another.
var secrets = []netip.Addr{netip.MustParseAddr("100.100.100.200"), netip.MustParseAddr("192.0.0.192"), netip.MustParseAddr("fd00:ec2::254"),
	netip.MustParseAddr("168.63.129.16")}

const secretName = "metadata.google.internal"

// forbidden reports addresses that nobody has a good reason to name: those of a link, at which clouds tell a machine its secrets, and those of no machine.
func forbidden(ip netip.Addr) bool {
	ip = ip.WithZone("").Unmap()
	return !ip.IsValid() || ip.IsLinkLocalUnicast() || ip.IsMulticast() || ip.IsUnspecified() || slices.Contains(secrets, ip)
}

// CheckHost refuses a host, of a URL that a client has sent, at which clouds tell a machine its secrets. Only what can be said without looking up a name is:
// a Poster checks again when it connects.
func CheckHost(host string) error {
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err == nil && forbidden(ip) || strings.EqualFold(strings.TrimSuffix(host, "."), secretName) {
		return errors.New("must not be the address of a link, such as that of a metadata service")
	}
	return nil
}

// CheckURL refuses a URL to which a Poster would not post.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return errors.New("must be http:// or https:// with a host, and without a user")
	}
	return CheckHost(u.Hostname())
}

// A Poster posts JSON to addresses that others have chosen: to none that concerns a machine alone, whatever name leads there, and it follows no redirect. It
// is safe for concurrent use.
type Poster struct{ client *http.Client }

// NewPoster makes a Poster; timeout bounds each Post. Close it when done.
func NewPoster(timeout time.Duration) *Poster {
	d := &net.Dialer{Timeout: timeout, Control: func(_, address string, _ syscall.RawConn) error {
		if a, err := netip.ParseAddrPort(address); err != nil || forbidden(a.Addr()) {
			return fmt.Errorf("%s is not an address to which anything is posted", address)
		}
		return nil
	}}
	return &Poster{&http.Client{Timeout: timeout, Transport: &http.Transport{DialContext: d.DialContext, MaxIdleConnsPerHost: 1, IdleConnTimeout: time.Minute},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// Close ends the connections that are idle.
func (p *Poster) Close() { p.client.CloseIdleConnections() }

// Post posts JSON, with basic authentication if user is not empty. A status of 300 or more is an error.
func (p *Poster) Post(ctx context.Context, url, user, password string, json []byte) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(json))
	if err != nil {
		return err
	}
	r.Header.Set("Content-Type", "application/json")
	if user != "" {
		r.SetBasicAuth(user, password)
	}
	answer, err := p.client.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	_, _ = io.CopyN(io.Discard, answer.Body, 64<<10) // so that the connection can be used again
	if answer.StatusCode >= 300 {
		return fmt.Errorf("%s answers %s", r.URL.Redacted(), answer.Status)
	}
	return nil
}
