package service

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// RunAsTask runs a controller, a launcher or another Func in a task that has a principal, such as an app of
// Marathon, and returns what run returns. It connects as [framework.FromEnvironment] does. Instances with
// the same cfg.Name share a store, and one of them leads.
//
// The task needs no port. The leading master serves its API to those who may act as its principal, and
// they may do everything there.
func RunAsTask(ctx context.Context, cfg framework.Config, run Func) error {
	cfg, err := framework.FromEnvironment(ctx, cfg)
	if err != nil {
		return err
	}
	cfg.StandBy = true
	cfg.WebURL = tunnel.NewWebURL()
	cfg.FailoverTimeout = cmp.Or(cfg.FailoverTimeout, offer.NoFailoverTimeout)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))

	var serving sync.WaitGroup
	defer serving.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var current atomic.Pointer[http.Handler]
	api := asPrincipal(cfg, func(w http.ResponseWriter, r *http.Request) { (*current.Load()).ServeHTTP(w, r) })
	handle := func(h http.Handler) {
		if first := current.Swap(&h) == nil; first {
			serving.Go(func() { serveThroughLeader(ctx, cfg, api) })
		}
	}
	return run(ctx, Env{Framework: cfg, Store: store.InCluster(), Handle: handle})
}

// asPrincipal makes each request one of the task's own principal. The leader has checked the caller, and
// checks each launch.
func asPrincipal(cfg framework.Config, next http.HandlerFunc) http.Handler {
	self := access.Principal{Name: cfg.Principal, Groups: []string{cfg.Principal}}
	checker := &access.Checker{
		Component:     cfg.Name,
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return self, nil }),
		Authorizer:    access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error { return nil }),
	}
	return checker.Handler(next)
}

// serveThroughLeader keeps a tunnel to each leader in turn, until ctx ends.
func serveThroughLeader(ctx context.Context, cfg framework.Config, api http.Handler) {
	dialer := transport.Dialer{Network: cfg.Network, TLS: cfg.TLS, Domain: cfg.TLSDomain, Insecure: cfg.Insecure}
	backoff := retry.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	for failing := false; ; {
		leader, err := cfg.Detector.Detect(ctx, election.Peer{})
		if err == nil {
			dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
				return dialer.Dial(ctx, leader.Address, transport.HTTP)
			}
			err = tunnel.ServeAPI(ctx, dial, cfg.WebURL, api, cfg.Logger)
		}
		if !backoff.Wait(ctx) {
			return
		}
		if err != nil && !failing {
			cfg.Logger.Warn("failed to connect the API to the leader, retrying", "err", err)
		}
		failing = err != nil
	}
}
