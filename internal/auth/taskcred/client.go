package taskcred

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
)

const (
	refreshAfter = time.Minute // a fifth of a certificate's life
	askTimeout   = 10 * time.Second
	// refreshTimeout leaves most of a dial's time to the certificate that is still valid.
	refreshTimeout = 2 * time.Second
	maxPause       = 2 * time.Second
	maxAnswer      = 8 << 20
)

// A Client holds a task's credentials. It starts no goroutine, and is safe for concurrent use.
type Client struct {
	socket, token string
	identity      *ca.Identity
	refreshing    chan struct{} // a lock
	last          atomic.Pointer[datedAnswer]
}

type datedAnswer struct {
	Answer
	at time.Time // by the wall clock, as certificates are: the host may have been suspended
}

// Open waits for the first credentials, until they are refused or ctx ends.
func Open(ctx context.Context, socket, token string) (*Client, error) {
	c := &Client{socket: socket, token: token, identity: ca.InMemory(), refreshing: make(chan struct{}, 1)}
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: maxPause}
	for {
		err := c.fetch(ctx, askTimeout)
		if err == nil {
			return c, nil
		}
		if errors.As(err, new(*offer.Refusal)) {
			return nil, err
		}
		if !backoff.Wait(ctx) {
			return nil, fmt.Errorf("%w: %w", ctx.Err(), err)
		}
	}
}

// Last returns the latest answer.
func (c *Client) Last() Answer { return c.last.Load().Answer }

// TLS returns a configuration that follows renewals, or nil in a cluster without TLS.
func (c *Client) TLS() *tls.Config {
	if c.identity.Leaf() == nil {
		return nil
	}
	return c.identity.TLS()
}

// Refresh replaces old credentials. It fails only if it leaves the task with an expired certificate.
func (c *Client) Refresh(ctx context.Context) error {
	select {
	case c.refreshing <- struct{}{}:
		defer func() { <-c.refreshing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if time.Since(c.last.Load().at).Abs() < refreshAfter {
		return nil
	}
	if leaf := c.identity.Leaf(); leaf != nil && time.Now().After(leaf.NotAfter) {
		return c.fetch(ctx, askTimeout)
	}
	_ = c.fetch(ctx, refreshTimeout) // the next dial tries again
	return nil
}

func (c *Client) fetch(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var answer Answer
	err := c.identity.Certify(func(csr []byte) (_ ca.Response, err error) {
		answer, err = c.ask(ctx, csr)
		return answer.Response, err
	})
	if err != nil {
		return fmt.Errorf("get the task's credentials from its slave: %w", err)
	}
	c.last.Store(&datedAnswer{answer, time.Now().Round(0)})
	return nil
}

func (c *Client) ask(ctx context.Context, csr []byte) (Answer, error) {
	body, _ := json.Marshal(Question{CSR: csr}) // plain data
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost"+SlavePath, bytes.NewReader(body))
	if err != nil {
		return Answer{}, err
	}
	req.Close = true
	req.Header.Set("Authorization", c.token)
	conn, err := new(net.Dialer).DialContext(ctx, "unix", c.socket)
	if err != nil {
		return Answer{}, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := req.Write(conn); err != nil {
		return Answer{}, err
	}
	resp, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), req)
	if err != nil {
		return Answer{}, err
	}
	defer resp.Body.Close()
	if body, err = io.ReadAll(resp.Body); err != nil {
		return Answer{}, err
	}
	return Parse(resp.StatusCode, body)
}
