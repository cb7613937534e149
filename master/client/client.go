package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/proto/files"
	"github.com/meros-project/meros/internal/proto/transport"
)

// Config says where the masters are and how to authenticate.
type Config struct {
	// Masters lists one or more masters, each as HOST:PORT or, for a handler that is mounted in
	// another server, as a URL such as https://example.com/cluster. Required, unless Detector is set.
	Masters []string
	// Detector finds the leader instead, for example in ZooKeeper. The caller closes it. Default: none.
	Detector election.Detector
	// TLS holds the cluster's CA and, optionally, a client certificate. Default: plain text, or the
	// system's CAs for https URLs.
	TLS *tls.Config
	// TLSDomain, if set, requires servers' certificates to name their role in this domain, as in
	// master.DOMAIN. Default: any certificate that the CA signed.
	TLSDomain string
	// Insecure allows plain text, including the token, to addresses other than loopback. Default: false.
	Insecure bool
	// Token is sent as a bearer token with every request. Default: none.
	Token string
	// Timeout is how long a request or a stream may make no progress. The look-up of a name does not
	// count. Default: 30 s.
	Timeout time.Duration
	// LeaderWait is how long a request is retried while the masters elect a leader. Default: 5 s, or
	// 25 s while the Detector names a leader that does not answer.
	LeaderWait time.Duration
	// AwaitRestart also retries a request for LeaderWait while the masters refuse connections, as
	// they do during a restart. Default: false, so that a wrong address fails at once.
	AwaitRestart bool
	// AwaitRecovery, if set, makes reads wait while slaves and frameworks return to a new leader, for
	// up to 10 s after its election. Each such read calls it repeatedly, with the reason and the time
	// waited. Default: nil, so that only Tasks and FindTask wait.
	AwaitRecovery func(reason string, waited time.Duration)
}

// A Client talks to one cluster. It is safe for concurrent use.
type Client struct {
	cfg       Config
	endpoints []endpoint
	direct    bool // one server, which is asked without a health probe
	http      *http.Client
	router    *tunnel.Router
	leader    atomic.Pointer[knownLeader]
	forwarded atomic.Bool // the leader was last reached through a follower
	pacers    outputPacers
	trees     files.TreeCache // for OpenFile

	staleWait time.Duration // see followDetector
}

// An endpoint is a server and the path prefix of its routes.
type endpoint struct {
	host, prefix string
	forwards     bool // it is a follower that is asked to pass requests on to the leader
}

func (e endpoint) String() string { return e.host + e.prefix }

// New checks the configuration. It does not connect.
func New(cfg Config) (*Client, error) {
	cfg = plain.Clone(cfg)
	switch {
	case len(cfg.Masters) == 0 && cfg.Detector == nil:
		return nil, errors.New("client: Config.Masters is empty (required: at least one master, or Config.Detector)")
	case len(cfg.Masters) > 0 && cfg.Detector != nil:
		return nil, errors.New("client: Config.Masters and Config.Detector are both set (allowed: one of them)")
	case cfg.Timeout < 0 || cfg.LeaderWait < 0:
		return nil, fmt.Errorf("client: Config.Timeout %v, Config.LeaderWait %v (allowed: zero or more)", cfg.Timeout, cfg.LeaderWait)
	case strings.ContainsFunc(cfg.Token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, errors.New("client: Config.Token is malformed (allowed: printable ASCII without spaces)")
	}
	staleWait := cmp.Or(cfg.LeaderWait, defaultStaleWait)
	cfg.Timeout, cfg.LeaderWait = cmp.Or(cfg.Timeout, 30*time.Second), cmp.Or(cfg.LeaderWait, 5*time.Second)
	for _, m := range cfg.Masters {
		if cfg.TLS == nil && strings.HasPrefix(strings.ToLower(m), "https://") {
			cfg.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		}
	}
	if cfg.TLSDomain != "" && cfg.TLS == nil {
		return nil, fmt.Errorf("client: Config.TLSDomain %q needs Config.TLS", cfg.TLSDomain)
	}
	c := &Client{cfg: cfg, staleWait: staleWait}
	for _, m := range cfg.Masters {
		if strings.HasPrefix(m, "zk://") {
			return nil, errors.New("client: Config.Masters has a zk:// address (allowed: HOST:PORT or a URL; for ZooKeeper, set Detector from zookeeper.NewDetector)")
		}
		e, err := c.parseEndpoint(m)
		if err != nil {
			return nil, fmt.Errorf("client: Config.Masters: %w", err)
		}
		c.endpoints = append(c.endpoints, e)
	}
	c.http = c.newHTTP(transport.MasterDuty, transport.SlaveDuty)
	c.router = &tunnel.Router{Direct: c.http.Transport, Open: c.openTunnel, TLS: cfg.TLS, Domain: cfg.TLSDomain}
	return c, nil
}

// Close closes idle connections. Requests and sessions in progress continue.
func (c *Client) Close() {
	c.router.CloseIdleConnections()
	c.http.CloseIdleConnections()
}

// Node returns a client for one slave or master, given as HOST:PORT. It shares c's credentials and
// connections, and need not be closed.
func (c *Client) Node(address string) (*Client, error) {
	e, err := c.parseEndpoint(address)
	if err != nil {
		return nil, err
	}
	node := &Client{cfg: c.cfg, endpoints: []endpoint{e}, direct: true, http: c.http, router: c.router}
	node.cfg.Detector = nil
	return node, nil
}

// Service returns a client for the HTTP API of a framework such as Marathon, given as HOST:PORT or
// a URL. Use its Do and Stream methods, and close it. The service receives c's token.
func (c *Client) Service(address string) (*Client, error) {
	service, err := c.Node(address)
	if err != nil {
		return nil, err
	}
	service.http = c.newHTTP(transport.FrameworkDuty, transport.OperatorDuty, transport.MasterDuty)
	return service, nil
}

func (c *Client) scheme() string {
	if c.cfg.TLS != nil {
		return "https"
	}
	return "http"
}

func (c *Client) parseEndpoint(text string) (endpoint, error) {
	full, isURL := text, strings.Contains(text, "://")
	if !isURL {
		full = c.scheme() + "://" + text
	}
	if strings.Contains(text, "@") { // not quoted, because it may hold a password
		return endpoint{}, errors.New("an address has a user name (allowed: HOST:PORT, or a URL without one)")
	}
	u, err := url.Parse(full)
	if err != nil || u.Host == "" || u.RawQuery != "" || u.Fragment != "" || !isURL && (u.Port() == "" || u.Path != "") {
		return endpoint{}, fmt.Errorf("address %.100q (allowed: HOST:PORT, or a URL such as https://example.com/cluster)", text)
	}
	if u.Scheme != c.scheme() {
		return endpoint{}, fmt.Errorf("address %.100q (allowed with these TLS settings: %s://)", text, c.scheme())
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return endpoint{}, fmt.Errorf("address %.100q (allowed: a port from 0 to 65535)", text)
	}
	return endpoint{host: net.JoinHostPort(u.Hostname(), port), prefix: strings.TrimRight(u.EscapedPath(), "/")}, nil
}

// newHTTP returns a client for servers that have one of the certificate roles. It follows no
// redirects, because net/http would drop the token on the way to another host.
func (c *Client) newHTTP(roles ...transport.Duty) *http.Client {
	config, domain := c.cfg.TLS.Clone(), c.cfg.TLSDomain
	if config != nil {
		config.NextProtos = nil // a server's configuration may offer protocols that this transport lacks
	}
	if domain != "" {
		verify := config.VerifyConnection
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if !transport.Entitled(&s, domain, roles...) {
				return &SecurityError{Problem: WrongRole, Err: fmt.Errorf("the certificate of %q is not for a %s in domain %s",
					s.PeerCertificates[0].Subject.CommonName, roles[0], domain)}
			}
			if verify != nil {
				return verify(s)
			}
			return nil
		}
	}
	options := httpclient.Options{Dial: c.dial, IdlePerHost: idlePerHost}
	if config != nil {
		options.DialTLS = func(ctx context.Context, _, address string) (net.Conn, error) { return c.dialTLS(ctx, address, config) }
	}
	return httpclient.New(options)
}

// idlePerHost is how many connections are kept. Parallel requests beyond it would pay for handshakes.
const idlePerHost = 32

// dial refuses plain text beyond loopback before anything is sent.
func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := dial.Context(ctx, network, address)
	if err == nil && c.cfg.TLS == nil && !c.cfg.Insecure && transport.CheckPlain(conn.RemoteAddr()) != nil {
		_ = conn.Close()
		return nil, &SecurityError{Problem: PlainTextRefused}
	}
	return conn, err
}
