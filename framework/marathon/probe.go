package marathon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"syscall"
	"time"

	"github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/base/httpclient"
)

// maxProbes is how many probes are made at the same time. The core has at most one of each check under way.
const maxProbes = 512

// maxReady is how much of an answer to a readiness check is kept.
const maxReady = 4 << 10

// A prober looks at instances over the network.
type prober struct {
	crew   *crew
	free   chan struct{}
	client *http.Client
}

func newProber(c *crew) *prober {
	// An instance is identified by its address, not by its certificate.
	client := httpclient.New(httpclient.Options{TLS: &tls.Config{InsecureSkipVerify: true}})
	return &prober{crew: c, free: make(chan struct{}, maxProbes), client: client}
}

func (p *prober) probe(q Probe, done func(Probed)) {
	if !p.crew.do(func(ctx context.Context) {
		select {
		case p.free <- struct{}{}:
		case <-ctx.Done():
			return
		}
		defer func() { <-p.free }()
		result := p.look(ctx, q)
		if unanswered := !result.OK && result.Status == 0; unanswered && q.SlaveAddress != "" {
			result.Unreached = !reachesHost(ctx, q, new(net.Dialer).DialContext)
		}
		done(result)
	}) {
		done(Probed{Cause: "network checks run only under Run; set Config.Probe"})
	}
}

// maxReachWait bounds the test of whether a failed check has reached its host.
const maxReachWait = 3 * time.Second

// reachesHost reports whether the instance's or the slave's port can be reached. It tries both, because
// a firewall may let this scheduler through to instances only.
func reachesHost(ctx context.Context, q Probe, dial func(ctx context.Context, network, address string) (net.Conn, error)) bool {
	q.Timeout = min(q.Timeout, maxReachWait)
	ctx, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	connect := func(address string) error {
		conn, err := dial(ctx, "tcp", address)
		if err == nil {
			cancel() // one is enough
			_ = conn.Close()
		}
		return err
	}
	slaveResult := make(chan error, 1)
	go func() { slaveResult <- connect(q.SlaveAddress) }()
	instance := connect(net.JoinHostPort(reachableHost(ctx, q), strconv.Itoa(q.Port)))
	slave := <-slaveResult
	// A firewall that rejects packets refuses both. The host itself does not refuse its slave's port.
	hostRefused := errors.Is(instance, syscall.ECONNREFUSED) && !errors.Is(slave, syscall.ECONNREFUSED)
	return instance == nil || slave == nil || hostRefused
}

// reachableHost returns the probe's host name, or its IP if this machine cannot resolve the name.
func reachableHost(ctx context.Context, q Probe) string {
	if q.IP == "" || q.IP == q.Host {
		return q.Host
	}
	ctx, cancel := context.WithTimeout(ctx, q.Timeout/2) // leaves time for the check
	defer cancel()
	if _, err := net.DefaultResolver.LookupHost(ctx, q.Host); err != nil {
		return q.IP
	}
	return q.Host
}

func (p *prober) look(ctx context.Context, q Probe) Probed {
	ctx, cancel := context.WithTimeout(ctx, q.Timeout)
	defer cancel()
	address := net.JoinHostPort(reachableHost(ctx, q), strconv.Itoa(q.Port))
	if q.Protocol == spec.TCP {
		var d net.Dialer
		c, err := d.DialContext(ctx, "tcp", address)
		if err != nil {
			return Probed{Cause: err.Error()}
		}
		_ = c.Close()
		return Probed{OK: true}
	}
	scheme := "http://"
	if q.Protocol == spec.HTTPS {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, scheme+address+q.Path, nil)
	if err != nil {
		return Probed{Cause: err.Error()}
	}
	answer, err := p.client.Do(r)
	if err != nil {
		return Probed{Cause: err.Error()}
	}
	defer answer.Body.Close()
	out := Probed{OK: answer.StatusCode >= 200 && answer.StatusCode <= 399, Status: answer.StatusCode, Type: answer.Header.Get("Content-Type")}
	if !out.OK {
		out.Cause = fmt.Sprintf("status %d", out.Status)
	}
	if q.Check == core.Readiness {
		body, _ := io.ReadAll(io.LimitReader(answer.Body, maxReady))
		out.Body = string(body)
	}
	return out
}
