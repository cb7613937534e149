package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/auth/onbehalf"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/egress"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer/access"
)

const (
	// maxAnswer bounds a JSON answer of a slave or a framework.
	maxAnswer = 32 << 20
)

// newClient returns the client for slaves and frameworks. They choose their own addresses, so it
// follows no redirect and refuses link-local and metadata addresses.
func newClient(config *tls.Config) *http.Client {
	dialer := dial.Dialer{Control: egress.Policy{Loopback: true}.Control}
	dialTLS := func(ctx context.Context, _, address string) (net.Conn, error) {
		current := transport.Current(config).Clone() // certificates and authorities get replaced
		current.NextProtos = nil
		return dial.TLS(ctx, dialer.DialContext, address, current)
	}
	return httpclient.New(httpclient.Options{Dial: dialer.DialContext, DialTLS: dialTLS, IdlePerHost: 4, HeaderTimeout: actionTimeout})
}

// A remote is a slave or a framework, called on behalf of the reader.
type remote struct {
	q    *request
	name string // begins a sentence
	base string
	err  error // why it cannot be called

	slave *http.Client // from Server.slaves; nil for a framework
}

func (q *request) slaveOf(t *mastercore.Task) remote {
	r := remote{q: q, name: "Slave " + clip(80, q.hostname(t.Slave)), base: q.s.scheme() + "://" + t.Address}
	r.slave = q.s.slaves.Client(t.Slave, t.Address)
	s := q.slaveBrief(t.Slave)
	if s == nil && t.Address == "" || s != nil && s.State == mastercore.SlaveGone {
		r.err = failf(http.StatusBadGateway, "%s is gone: its machine was removed, with the task's files.", r.name)
	} else if s != nil && s.State == mastercore.SlaveUnreachable {
		r.err = failf(http.StatusBadGateway, "%s is %s. The task's output and files are on its disk.", r.name, s.State)
	} else if u, err := url.Parse(r.base); err != nil || t.Address == "" || u.Host != t.Address {
		r.err = failf(http.StatusBadGateway, "%s has no HTTP address, so it serves no files.", r.name)
	}
	return r
}

// apiOf returns the API that a framework has registered as its web address.
func (q *request) apiOf(f *mastercore.Framework) remote {
	address := f.WebURL
	if q.s.src.APIURL != nil {
		address = q.s.src.APIURL(&f.Framework)
	}
	r := remote{q: q, name: "Framework " + clip(80, f.Name), base: strings.TrimRight(address, "/")}
	u, err := url.Parse(r.base)
	switch {
	case !f.Connected:
		r.err = failf(http.StatusBadGateway, "%s is not connected to the master.", r.name)
	case err != nil || u.Scheme != q.s.scheme() || u.Host == "" || u.User != nil || strings.ContainsAny(r.base, "?#"):
		r.err = failf(http.StatusBadGateway, "%s has the web address %.120q (allowed: %s://HOST:PORT, with an optional path).", r.name, f.WebURL, q.s.scheme())
	}
	return r
}

// do sends a request. The caller closes the body of the answer.
func (r remote) do(method, path string, header http.Header, body []byte) (*http.Response, error) {
	if r.err != nil {
		return nil, r.err
	}
	ctx := r.q.Context()
	out, err := http.NewRequestWithContext(ctx, method, r.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, failf(http.StatusBadGateway, "%s has an address that cannot be used.", r.name)
	}
	out.Header = header
	p, _ := access.PrincipalFrom(ctx)
	onbehalf.Mark(out, p)
	began := time.Now()
	answer, err := cmp.Or(r.slave, r.q.s.client).Do(out)
	r.q.waited += time.Since(began)
	if err == nil {
		return answer, nil
	}
	why := "no answer in time"
	if wrapped, ok := errors.AsType[*url.Error](err); ok && !errors.Is(err, context.DeadlineExceeded) {
		why = wrapped.Err.Error()
	}
	if method != http.MethodGet {
		why += "; the outcome is unknown"
	}
	return nil, failf(http.StatusBadGateway, "%s does not answer (%s).", r.name, clip(200, why))
}

// refusal turns an answer that is not a success into an error.
func (r remote) refusal(answer *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 64<<10))
	var said struct{ Message, Error string }
	var invalid spec.Error
	if json.Unmarshal(text, &invalid) == nil && len(invalid.Details) > 0 { // Marathon's message says little
		text = []byte(invalid.Error())
	} else if json.Unmarshal(text, &said) == nil {
		text = []byte(cmp.Or(said.Message, said.Error))
	} else if !strings.HasPrefix(answer.Header.Get("Content-Type"), "text/plain") {
		text = nil
	}
	status := answer.StatusCode
	if status < 400 || status >= 500 || status == http.StatusUnauthorized {
		status = http.StatusBadGateway
	}
	return failf(status, "%s says: %s", r.name, sentence(clip(1000, cmp.Or(strings.TrimSpace(string(text)), http.StatusText(answer.StatusCode)))))
}

func (r remote) get(path string, into any) error { return r.call(http.MethodGet, path, nil, into) }

// call sends JSON and reads JSON. Either may be nil.
func (r remote) call(method, path string, body, into any) error {
	header := http.Header{"Accept": {"application/json"}}
	var content []byte
	if body != nil {
		header.Set("Content-Type", "application/json")
		content, _ = json.Marshal(body) // plain values, and JSON that was decoded
	}
	answer, err := r.do(method, path, header, content)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode/100 != 2 {
		return r.refusal(answer)
	}
	hasBody := answer.StatusCode != http.StatusNoContent
	if into != nil && hasBody && json.NewDecoder(io.LimitReader(answer.Body, maxAnswer)).Decode(into) != nil {
		return failf(http.StatusBadGateway, "%s sent an answer that is not the expected JSON, or is larger than %s.", r.name, size(maxAnswer))
	}
	return nil
}
