package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/controller/internal/controllercore"
	"github.com/meros-project/meros/framework/controller/internal/seam"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/base/goexit"
	"github.com/meros-project/meros/internal/base/hidden"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/internal/host/supervisor"
)

// A server is the part of a Controller that does not depend on the kind's types.
type server struct {
	cfg          Config
	core         controllercore.Config
	shape        shape
	lead         func(context.Context) error // nil without Kind.Lead
	blockedAfter time.Duration
	client       *leaderClient
}

// A runner is a *server. The interface keeps the types behind it out of users' compilations.
type runner interface {
	serve(context.Context, service.Env) error
}

func newServer(slot *hidden.Slot, name string, kind *schema, cfg Config, c *leaderClient, lead func(context.Context) error) runner {
	s := &server{cfg: cfg, shape: kind.shape(), lead: lead, blockedAfter: blockedAfter, client: c}
	s.core = controllercore.Config{Kind: name, Version: kind.version, Admit: kind.admit, AdmitInput: kind.admitInput, Pass: kind.pass, Build: s.build,
		SplitPasses: kind.splitPasses,
		Limits:      controllercore.Usage{Objects: cmp.Or(cfg.MaxObjects, 10_000), Tasks: cmp.Or(cfg.MaxTasks, 100_000)}}
	hidden.Set(slot, &seam.Parts{Pass: kind.pass, Instance: func(st store.Store, hooks seam.Hooks) seam.Instance {
		return s.newInstance(st, hooks)
	}})
	return s
}

func (s *server) newInstance(st store.Store, hooks seam.Hooks) *instance {
	return &instance{cfg: s.cfg, core: s.core, shape: s.shape, store: st, hooks: hooks}
}

// build implements controllercore.Config.Build. The version alone must do if the program cannot be read.
func (s *server) build() string {
	program, _ := supervisor.Build()
	return fmt.Sprint(program, "/", s.shape.Version)
}

func (s *server) serve(ctx context.Context, env service.Env) (err error) {
	if env.Framework.Name != s.core.Kind {
		return invalid("the kind is registered as %.80q (allowed: its own name, %q, by which clients find it)", env.Framework.Name, s.core.Kind)
	}
	in := s.newInstance(env.Store, seam.Hooks{})
	in.address = env.Address
	f := in.Framework(env.Framework)
	if in.cfg.Access == nil {
		in.cfg.Access = web.ClusterAccess(f)
		in.cfg.Access.Auditor = env.Auditor
	}

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var exit goexit.First
	defer func() { err = cmp.Or(exit.Err(), err) }()

	in.watchdog = startWatchdog(ctx, s.blockedAfter, in.log.With("kind", s.core.Kind), exit.Cancels(cancel))
	defer in.watchdog.stop()
	in.core = in.watchdog.guard(in.core)
	if s.lead != nil {
		in.lead = &leadRunner{lead: s.lead, kind: s.core.Kind, log: in.log, watchdog: in.watchdog, turn: make(chan struct{}, 1)}
		in.lead.terms.Exited = exit.Cancels(cancel)
		defer in.lead.stop()
	}
	if !s.client.attach(in) {
		return errors.New("controller: Serve is already running; make a Controller for each node")
	}
	defer func() {
		s.client.detach(ctx.Err() != nil || hosted.CauseOf(err) == hosted.Removed, hosted.Explain(err))
	}()
	defer in.checks.Wait()
	if env.Handle != nil {
		env.Handle(newHandler(s.client, in, s.cfg.Access, &f))
	}
	return framework.RestartOnPanic(ctx, f.Logger, func(ctx context.Context) error {
		return store.Serve(ctx, env.Store, f, in, in.endSession)
	})
}
