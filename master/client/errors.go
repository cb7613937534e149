package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/offer"
)

// ErrNoLeader means that the masters named no working leader within Config.LeaderWait.
var ErrNoLeader = errors.New("no leader is available")

// ErrNotFound matches an Error with status 404, and a name that a Find method could not resolve.
var ErrNotFound = errors.New("not found")

// An Error is a request that the server rejected. Another master would answer the same.
type Error struct {
	Address string       // of the server
	Status  int          // the HTTP status; zero if the rejection came another way
	Reason  offer.Reason // if the server gave one
	Message string
	Body    []byte // the server's answer, up to 64 KiB

	inDoubt bool // by the whole answer, including its header
}

// Error names the server and its message.
func (e *Error) Error() string { return e.Address + ": " + e.Message }

// Is matches ErrNotFound.
func (e *Error) Is(target error) bool {
	if target == doubt.Err { // other packages make an Error from a status and a message
		return e.inDoubt || doubt.InAnswer(e.Status, nil, e.Message)
	}
	return target == ErrNotFound && e.Status == http.StatusNotFound
}

const maxErrorBody = 64 << 10

// errorOf reads and closes an unsuccessful response.
func errorOf(resp *http.Response) *Error {
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBody)) // a part of it is still of use
	var said struct{ Error, Message, Reason string }
	_ = json.Unmarshal(body, &said) // some routes answer in plain text
	e := &Error{Address: resp.Request.URL.Host, Status: resp.StatusCode, Message: cmp.Or(said.Error, said.Message), Body: body}
	_ = e.Reason.UnmarshalText([]byte(said.Reason)) // a newer server may have more reasons
	if e.Message == "" {
		e.Message = fmt.Sprintf("%s %s: %s: %.300s", resp.Request.Method, resp.Request.URL.Path, resp.Status, bytes.TrimSpace(body))
	}
	e.inDoubt = doubt.InAnswer(e.Status, resp.Header, e.Message)
	return e
}

// A Problem is one way in which the TLS settings of a client and a server do not fit.
type Problem string

// The problems of a SecurityError.
const (
	PlainTextRefused Problem = "plain text is allowed on loopback only"
	ServerNotTrusted Problem = "the server's certificate is not trusted"
	ClientNotTrusted Problem = "the server does not trust the client certificate"
	WrongRole        Problem = "the server's certificate has the wrong role"
	ServerWantsTLS   Problem = "the server requires TLS"
	ServerHasNoTLS   Problem = "the server speaks plain text"
)

// A SecurityError is a connection that failed because of TLS settings. Retrying does not help.
type SecurityError struct {
	Address string
	Problem Problem
	Err     error // may be nil
}

// Error names the server and the problem.
func (e *SecurityError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("%s: %s", e.Address, e.Problem)
	}
	return fmt.Sprintf("%s: %s: %v", e.Address, e.Problem, e.Err)
}

// Unwrap returns the cause.
func (e *SecurityError) Unwrap() error { return e.Err }

// diagnose finds out why a connection gave no HTTP response.
func (c *Client) diagnose(ctx context.Context, address string, err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	if s, ok := errors.AsType[*SecurityError](err); ok {
		return &SecurityError{address, s.Problem, s.Err}
	}
	var op *net.OpError
	untrusted := errors.As(err, new(*tls.CertificateVerificationError))
	rejected := strings.Contains(err.Error(), "remote error: tls:")
	switch {
	case (untrusted || rejected) && isWaitingReplica(ctx, address):
		err = ca.ErrReplicaWaits
	case untrusted:
		return &SecurityError{address, ServerNotTrusted, err}
	case rejected:
		return &SecurityError{address, ClientNotTrusted, err}
	case errors.As(err, &op) && op.Op == "dial", ctx.Err() != nil:
	case c.cfg.TLS == nil && certificateAt(ctx, address) != nil:
		return &SecurityError{address, ServerWantsTLS, nil}
	case c.cfg.TLS != nil && speaksPlain(ctx, address):
		return &SecurityError{address, ServerHasNoTLS, nil}
	}
	return fmt.Errorf("%s: %w", address, err)
}

const diagnoseTimeout = 2 * time.Second

func isWaitingReplica(ctx context.Context, address string) bool {
	cert := certificateAt(ctx, address)
	return cert != nil && cert.Subject.CommonName == ca.WaitingReplica
}

// certificateAt returns the unverified certificate of a TLS server, or nil. Only a handshake is sent.
func certificateAt(ctx context.Context, address string) (seen *x509.Certificate) {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	d := tls.Dialer{Config: &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: true, // the connection is not used
		VerifyConnection: func(s tls.ConnectionState) error { seen = s.PeerCertificates[0]; return nil }}}
	if conn, err := d.DialContext(ctx, "tcp", address); err == nil {
		_ = conn.Close()
	}
	return seen
}

// speaksPlain reports whether a node answers at the address without TLS. No credentials are sent.
func speaksPlain(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, diagnoseTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/health", nil)
	if err != nil {
		return false
	}
	resp, err := httpclient.New(httpclient.Options{}).Do(req)
	if err != nil {
		return false
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// failures is errors.Join on one line.
type failures []error

func (f failures) Unwrap() []error { return f }

func (f failures) Error() string {
	texts := make([]string, len(f))
	for i, err := range f {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}
