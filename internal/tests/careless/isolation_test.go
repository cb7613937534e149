//go:build integration

package careless

import (
	"context"
	"io"
	"syscall"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/dial"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/isolation/isolationtest"
	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave"
)

// A fullRunner has every optional interface.
type fullRunner struct {
	*isolationtest.Runner
	h *host
}

func (r fullRunner) Enforces() []isolation.Feature {
	r.h.at("isolation.Declarer.Enforces")
	return []isolation.Feature{isolation.FeatureProcess}
}

func (r fullRunner) Owner(*isolation.Spec) (*isolation.User, error) {
	return nil, r.h.done("isolation.Declarer.Owner")
}

func (r fullRunner) Signal(string, offer.Signal, bool) { r.h.at("isolation.Signaler.Signal") }

func (r fullRunner) Usage(context.Context, string) (isolation.Usage, error) {
	return isolation.Usage{}, r.h.done("isolation.Meter.Usage")
}

func (r fullRunner) Exec(ctx context.Context, _ string, spec isolation.ExecSpec) (isolation.Session, error) {
	if spec.Quiet { // a check, which has a goroutine of its own
		return endedSession{}, r.h.done("isolation.Execer.ExecForCheck")
	}
	return newTerminal(ctx, r.h), r.h.done("isolation.Execer.Exec")
}

func (r fullRunner) Attach(context.Context, string, isolation.AttachSpec) (isolation.Session, isolation.Attached, error) {
	return endedSession{}, isolation.Attached{}, r.h.done("isolation.Attacher.Attach")
}

func (r fullRunner) Close() error {
	defer r.Runner.Close()
	return r.h.done("isolation.Runner.Close")
}

type endedSession struct{}

func (endedSession) Stdin() io.WriteCloser           { return discard{io.Discard} }
func (endedSession) Resize(offer.TerminalSize) error { return nil }
func (endedSession) Signal(int) error                { return nil }
func (endedSession) Wait() (offer.Exit, error)       { return offer.Exit{}, nil }
func (endedSession) Close() error                    { return nil }

type discard struct{ io.Writer }

func (discard) Close() error { return nil }

// A terminal is a session that ends with a signal.
type terminal struct {
	h     *host
	ended <-chan struct{}
	end   func()
}

func newTerminal(ctx context.Context, h *host) terminal {
	ctx, end := context.WithCancel(ctx)
	return terminal{h, ctx.Done(), end}
}

func (t terminal) Stdin() io.WriteCloser {
	t.h.at("isolation.Session.Stdin")
	return discard{io.Discard}
}

func (t terminal) Resize(offer.TerminalSize) error { return t.h.done("isolation.Session.Resize") }

func (t terminal) Signal(int) error {
	t.h.at("isolation.Session.Signal")
	t.end()
	return nil
}

func (t terminal) Wait() (offer.Exit, error) {
	t.h.at("isolation.Session.Wait")
	<-t.ended
	return offer.Exit{}, nil
}

func (t terminal) Close() error {
	t.end()
	return t.h.done("isolation.Session.Close")
}

func (h *host) constructSlave(cfg slave.Config) *slave.Slave {
	s := h.construct(slave.New, cfg).(*slave.Slave)
	h.onReentry(func() { s.Stats() })
	h.run(s.Run)
	return s
}

func playRunner(h *host) {
	h.startMaster()
	cfg := h.slaveConfig()
	cfg.Hostname, cfg.Listen = "127.0.1.1", "127.0.1.1:1" // in memory; a name would be looked up
	cfg.Sessions = true
	cfg.Runner = fullRunner{cfg.Runner.(*isolationtest.Runner), h}
	s := h.constructSlave(cfg)
	j := newJob("long")
	j.Task.Check = &offer.Check{Kind: offer.CheckCommand, Command: offer.NewCommand("true"), Delay: -1}
	l := h.submit(j)
	h.await("isolation.Execer.ExecForCheck")
	h.await("isolation.Meter.Usage")
	if h.ctx.Err() != nil {
		return
	}
	assert.NoError(h, l.Session().Signal("long", s.ID(), offer.Signal{Number: int(syscall.SIGHUP)}))
	h.await("isolation.Signaler.Signal")

	dial.Substitute = h.network.From("client").Dial
	h.Cleanup(func() { dial.Substitute = nil })
	c, err := client.New(client.Config{Masters: masters(), Insecure: true, Timeout: time.Minute})
	require.NoError(h, err)
	defer c.Close()
	task, _ := c.FindTask(h.ctx, "", "long")
	use := func(session *client.Session, err error) {
		assert.True(h, err == nil || h.faulty != "", err)
		if err == nil {
			defer session.Close()
			_ = session.Resize(offer.TerminalSize{Rows: 1, Columns: 1})
			_ = session.Signal(syscall.SIGHUP)
			_, _ = session.Wait(io.Discard, io.Discard)
		}
	}
	use(c.Exec(h.ctx, task, isolation.ExecSpec{Command: *offer.NewCommand("true"), Stdin: true}))
	use(c.Attach(h.ctx, task, isolation.AttachSpec{}))
	h.pass(time.Second)
}

// A watcher is an isolator with the optional interfaces that isolator lacks.
type watcher struct {
	isolator
	h *host
}

func (w watcher) Name() string {
	w.h.at("isolation.Isolator.Name")
	return "watcher"
}

func (w watcher) Enforces() []isolation.Feature {
	w.h.at("isolation.Enforcer.Enforces")
	return nil
}

func (w watcher) Lacks() []string {
	w.h.at("isolation.Lacker.Lacks")
	return nil
}

func (w watcher) Watch(ctx context.Context, _ string) (isolation.Limitation, error) {
	w.h.at("isolation.Watcher.Watch")
	<-ctx.Done()
	return isolation.Limitation{}, ctx.Err()
}

func (w watcher) Kill(context.Context, string) error { return w.h.done("isolation.Killer.Kill") }

func playWatcher(h *host) {
	h.startMaster()
	cfg := h.slaveConfig()
	cfg.Runner = nil
	cfg.Isolators = []string{"process"}
	cfg.ExtraIsolators = isolation.Chain{watcher{h: h}}
	cfg.SkipTrialLaunch = true
	cfg.TasksEndWithNode = true
	h.constructSlave(cfg)

	h.submit(newJob("a"))
	h.await("isolation.Watcher.Watch")
	h.await("isolation.Killer.Kill")
}
