package tunnel

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/meros-project/meros/offer"
)

const (
	// Protocol is the value of the Upgrade header.
	Protocol = "meros-tunnel"
	// DialBackPath is the master's route for a slave's end of a tunnel.
	DialBackPath = "/tunnel"
	// MaxPerSlave and MaxPerMaster limit the open tunnels.
	MaxPerSlave, MaxPerMaster = 256, 4096

	ticketHeader = "Meros-Ticket"
	// lingerTimeout is how long one direction may go on after the other has ended.
	lingerTimeout = 5 * time.Second
)

// Path returns the master's route for a client's end of a tunnel.
func Path(slave offer.SlaveID) string { return "/slaves/" + url.PathEscape(string(slave)) + "/tunnel" }

// A conn is an upgraded connection.
type conn struct {
	net.Conn
	reader  io.Reader // begins with the bytes that net/http has read ahead
	remote  net.Addr  // nil for that of Conn
	onClose func()    // may be nil
	closed  sync.Once
}

func (c *conn) Read(b []byte) (int, error) { return c.reader.Read(b) }

func (c *conn) RemoteAddr() net.Addr {
	if c.remote != nil {
		return c.remote
	}
	return c.Conn.RemoteAddr()
}

func (c *conn) Close() error {
	if c.onClose != nil {
		defer c.closed.Do(c.onClose)
	}
	return c.Conn.Close()
}

func (c *conn) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(c net.Conn) error {
	if half, ok := c.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// A SendFunc sends a GET with the given header over HTTP/1.1.
type SendFunc func(context.Context, http.Header) (*http.Response, error)

// Get returns the SendFunc for a URL.
func Get(way http.RoundTripper, url string) SendFunc {
	return func(ctx context.Context, header http.Header) (*http.Response, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return nil, err
		}
		req.Header = header
		return way.RoundTrip(req)
	}
}

// Open turns a request to a master into one end of a tunnel. The context limits only the opening.
func Open(ctx context.Context, send SendFunc) (net.Conn, error) {
	var used net.Conn // the body of a response has no deadlines
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { used = got.Conn }})
	resp, err := send(ctx, http.Header{"Connection": {"Upgrade"}, "Upgrade": {Protocol}})
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusSwitchingProtocols {
		return &conn{Conn: used, reader: resp.Body}, nil
	}
	defer resp.Body.Close()
	var refusal struct{ Error string }
	_ = json.NewDecoder(io.LimitReader(resp.Body, 4<<10)).Decode(&refusal) // the status will do
	return nil, fmt.Errorf("the master answers %.300q", cmp.Or(refusal.Error, resp.Status))
}

// CheckUpgrade refuses a request that does not ask for a tunnel.
func CheckUpgrade(r *http.Request) error {
	if asked := r.Header.Get("Upgrade"); !strings.EqualFold(asked, Protocol) {
		return offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("header Upgrade %.40q (allowed: %s, over HTTP/1.1; a proxy must pass it on)", asked, Protocol))
	}
	return nil
}

// hijack upgrades a request. After an error, nothing has been written.
func hijack(w http.ResponseWriter) (*conn, error) {
	nc, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, fmt.Errorf("this HTTP server cannot upgrade connections: %w", err)
	}
	early, _ := buffered.Peek(buffered.Reader.Buffered())
	// If the peer is gone, the first read shows it.
	_, _ = io.WriteString(nc, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+Protocol+"\r\n\r\n")
	return &conn{Conn: nc, reader: io.MultiReader(bytes.NewReader(early), nc)}, nil
}

// splice copies in both directions until both have ended, or ctx does.
func splice(ctx context.Context, a, b net.Conn) {
	closeBoth := func() {
		_ = a.Close()
		_ = b.Close()
	}
	defer closeBoth()
	defer context.AfterFunc(ctx, closeBoth)()
	pump := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		// Closing at once could reset the connection, and discard the end of a response.
		deadline := time.Now().Add(lingerTimeout)
		_ = to.SetReadDeadline(deadline)
		_ = from.SetWriteDeadline(deadline)
		_ = closeWrite(to)
	}
	var other sync.WaitGroup
	other.Go(func() { pump(a, b) })
	pump(b, a)
	other.Wait()
}
