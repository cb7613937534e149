// Package probes runs one TCP, HTTP or command check of a task. The core decides when, and what
// follows from the result.
package probes

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"syscall"

	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/httpclient"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/duty"
)

// maxProbeBody limits the body that an HTTP check reads.
const maxProbeBody = 64 << 10

// Env is what a Prober needs from the slave.
type Env struct {
	Log    *slog.Logger
	Report duty.Reporter
	Exited func(error) // see goexit.Group
	// Runner returns a container's runner, with its optional interfaces.
	Runner func(container string) isolation.Runner
	// CheckPort returns an error if a container must not reach the port of its check.
	CheckPort func(container string, check *offer.Check) error
	// BridgeAddress returns a container's address on the bridge, or the zero value if it has none.
	BridgeAddress func(container string) netip.Addr
	// ReportListeners tells the core who listens on the slave's ports.
	ReportListeners func()
}

// A Prober tracks the probes in flight. Each has a goroutine. The core bounds their number.
type Prober struct {
	env Env
	ctx context.Context
	wg  goexit.Group

	mu   sync.Mutex
	ends map[uint64]context.CancelFunc
}

// New returns a Prober whose probes end with ctx.
func New(ctx context.Context, env Env) *Prober {
	return &Prober{env: env, ctx: ctx, wg: goexit.Group{Exited: env.Exited}, ends: map[uint64]context.CancelFunc{}}
}

// Wait returns when no probe is in flight.
func (p *Prober) Wait() { p.wg.Wait() }

// Start runs a probe on a new goroutine, and posts its result to the core.
func (p *Prober) Start(e *slavecore.Probe) {
	id := e.Probe
	ctx, cancel := context.WithTimeout(p.ctx, e.Check().EffectiveTimeout())
	p.mu.Lock()
	p.ends[id] = cancel
	p.mu.Unlock()
	look := *e
	p.wg.Go(func() {
		ev := p.runProbe(ctx, &look)
		if ev.Result.Known && len(look.Task.Resources.Ports()) > 0 { // another task may have answered
			p.env.ReportListeners()
		}
		cancel()
		p.mu.Lock()
		delete(p.ends, id)
		p.mu.Unlock()
		p.env.Report(ev)
	})
}

// End cancels a probe.
func (p *Prober) End(id uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if cancel := p.ends[id]; cancel != nil {
		cancel()
	}
}

// errProbeNotRun marks a failure to run a probe that is not the task's fault.
var errProbeNotRun = errors.New("the check could not be made")

// runProbe runs one probe and returns its result.
func (p *Prober) runProbe(ctx context.Context, e *slavecore.Probe) slavecore.Probed {
	check := e.Check()
	ev := slavecore.Probed{Probe: e.Probe, Result: offer.CheckResult{Kind: check.Kind}}
	err := p.env.CheckPort(e.Container, check)
	switch {
	case err != nil:
	case check.Kind == offer.CheckHTTP:
		ev.Result.Status, err = probeHTTP(ctx, p.dialerOf(e), check)
	case check.Kind == offer.CheckTCP:
		ev.Result.Succeeded, err = probeTCP(ctx, p.dialerOf(e))
	default:
		ev.Result.ExitCode, err = p.RunCommand(ctx, e.Container, check.Command)
	}
	switch {
	case err == nil:
		ev.Result.Known = true
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		ev.Error = fmt.Sprintf("it took longer than %v", check.EffectiveTimeout())
	default:
		ev.Void = ctx.Err() != nil || errors.Is(err, errProbeNotRun)
		ev.Error = duty.SanitizeText(err.Error())
	}
	if ev.Void {
		p.env.Log.Debug("failed to run a task's check", "framework", e.Framework.ID, "task", e.Task.ID, "err", err)
	}
	if ev.Error != "" {
		ev.Result = offer.CheckResult{Kind: check.Kind}
	}
	return ev
}

// A dialer connects to the port of one check.
type dialer func(context.Context) (net.Conn, error)

// dialerOf connects on loopback, as Mesos does. If that is refused, a task on the bridge may listen at
// its own address only. Both lie in the task's network namespace, so nothing else can answer.
func (p *Prober) dialerOf(e *slavecore.Probe) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		port := e.Check().Port
		conn, err := dialTask(ctx, e.PID, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port))
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
		own := p.env.BridgeAddress(e.Container)
		if !own.IsValid() {
			return nil, err
		}
		return dialTask(ctx, e.PID, netip.AddrPortFrom(own, port))
	}
}

// dialTask connects to an address in the task's network namespace.
func dialTask(ctx context.Context, pid int, address netip.AddrPort) (net.Conn, error) {
	conn, err := dialWithin(ctx, pid, address.String())
	for _, own := range [...]error{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EADDRNOTAVAIL} {
		if errors.Is(err, own) {
			return nil, fmt.Errorf("%w: %w", errProbeNotRun, err)
		}
	}
	return conn, err
}

func probeTCP(ctx context.Context, dial dialer) (connected bool, err error) {
	conn, err := dial(ctx)
	switch {
	case err == nil:
		_ = conn.Close()
		return true, nil
	case ctx.Err() != nil || errors.Is(err, errProbeNotRun):
		return false, err
	}
	return false, nil // it was refused
}

// probeHTTP sends one request and does not follow redirects. It reads and discards the start of the
// body, so that the server does not see a reset.
func probeHTTP(ctx context.Context, dial dialer, check *offer.Check) (status int, err error) {
	scheme := cmp.Or(check.Scheme, "http")
	path := cmp.Or(check.Path, "/")
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s://127.0.0.1:%d%s", scheme, check.Port, path), nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("User-Agent", "meros-check")
	answer, err := httpclient.Transport(httpclient.Options{
		TLS:  &tls.Config{InsecureSkipVerify: true}, // the task is identified by its address
		Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
	}).RoundTrip(req)
	if err != nil {
		return 0, err
	}
	_, _ = io.CopyN(io.Discard, answer.Body, maxProbeBody)
	_ = answer.Body.Close()
	return answer.StatusCode, nil
}

// RunCommand runs a command in the container. Death by a signal gives 128 plus its number, as in
// a shell.
func (p *Prober) RunCommand(ctx context.Context, container string, cmd *offer.Command) (code int, err error) {
	execer, ok := p.env.Runner(container).(isolation.Execer)
	if !ok {
		return 0, errors.New("this slave runs no commands in its containers")
	}
	session, err := execer.Exec(ctx, container, isolation.ExecSpec{Command: *cmd, Quiet: true})
	switch {
	case errors.Is(err, isolation.ErrNotRunning), errors.Is(err, isolation.ErrTooMany):
		return 0, fmt.Errorf("%w: %w", errProbeNotRun, err)
	case err != nil:
		return 0, err
	}
	exit, err := session.Wait()
	switch {
	case errors.Is(err, isolation.ErrSessionLost), errors.Is(err, isolation.ErrNotRunning):
		return 0, fmt.Errorf("%w: %w", errProbeNotRun, err)
	case err != nil:
		return 0, err
	case exit.Signal != 0:
		return 128 + exit.Signal, nil
	}
	return exit.Code, nil
}
