// Package batch provides the durable launcher behind meros submit.
//
// Pass [New] in master.Config.Batch on every master, as the meros command does. The leading master then
// serves the launcher's HTTP API at /service/meros-batch/. The launcher subscribes when the first job
// is submitted, so a cluster that has none gets no further framework. Its jobs are in the masters' log,
// and each new leader goes on with them.
package batch

import (
	"context"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/api/batchhost"
	"github.com/meros-project/meros/internal/api/metrics"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/master"
	"github.com/meros-project/meros/offer"
)

const (
	// keepFor lets a user read on Monday what happened last week.
	keepFor = 14 * 24 * time.Hour
	// restartPause is the time between two runs of the launcher.
	restartPause = time.Second
)

// New returns the launcher. One value may be given to any number of masters.
func New() master.Batch { return builder{} }

type builder struct{}

func (builder) Attach() batchhost.Server { return &server{} }

type server struct {
	current atomic.Pointer[instance] // nil while no launcher takes requests
}

// An instance is one run of the launcher.
type instance struct {
	launcher *launcher.Launcher
	api      http.Handler
	wanted   chan struct{} // closed when it is to subscribe
	start    func()        // closes wanted
}

func newInstance(src batchhost.Source) (*instance, error) {
	l, err := launcher.New(launcher.Config{Core: core.Config{JoinRoles: true}, Store: store.InCluster(), PrivateIDs: true,
		KeepFor: keepFor, KeepFailedFor: keepFor, Logger: src.Logger,
		Hosts: []string{"*"}}) // the master checks the Host header
	if err != nil {
		return nil, err
	}
	wanted := make(chan struct{})
	return &instance{launcher: l, api: l.Handler(), wanted: wanted, start: sync.OnceFunc(func() { close(wanted) })}, nil
}

// Lead implements batchhost.Server. A failure of the launcher must not stop the master, and after a
// teardown the next submission starts a new framework.
func (s *server) Lead(ctx context.Context, src batchhost.Source) {
	for ctx.Err() == nil {
		if err := s.run(ctx, src); err != nil && ctx.Err() == nil {
			src.Logger.Error("the batch launcher has stopped", "err", err)
		}
		select {
		case <-time.After(restartPause):
		case <-ctx.Done():
		}
	}
}

func (s *server) run(ctx context.Context, src batchhost.Source) error {
	in, err := newInstance(src)
	if err != nil {
		return err
	}
	if src.OnRecord() {
		in.start()
	}
	if !s.publish(ctx, in) {
		return nil
	}
	defer s.current.CompareAndSwap(in, nil)
	select {
	case <-in.wanted:
	case <-ctx.Done(): // Serve then only fails the requests that have just arrived
	}
	return in.launcher.Serve(ctx, service.Env{Framework: framework.Config{
		Name: frameworknames.Batch, WebURL: src.URL, StandBy: true, Logger: src.Logger,
		Capabilities: offer.PartitionAware | offer.KillingState | offer.GPUResources,
		Detector:     ownMaster{src}, Network: ownMaster{src}, Insecure: true}})
}

// publish lets an instance take requests, once that of an earlier epoch has stopped.
func (s *server) publish(ctx context.Context, in *instance) bool {
	for !s.current.CompareAndSwap(nil, in) {
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	in := s.current.Load()
	if in == nil {
		w.Header().Set("Retry-After", "1")
		httpjson.Reply(w, http.StatusServiceUnavailable, map[string]string{"error": "the batch launcher is starting; if this lasts, see the leading master's log"})
		return
	}
	select {
	case <-in.wanted:
	default:
		if answerUnused(w, r) {
			return
		}
		in.start()
	}
	in.api.ServeHTTP(w, r)
}

// Figures implements metrics.Source. A launcher that has never been used has none.
func (s *server) Figures() []metrics.Figure {
	in := s.current.Load()
	if in == nil || in.launcher.Session() == nil {
		return nil
	}
	return metrics.Of(in.api)
}

// answerUnused answers as a launcher without jobs would, unless the request may store something.
func answerUnused(w http.ResponseWriter, r *http.Request) bool {
	switch route := r.Method + " " + r.URL.Path; {
	case route == "POST /v1/jobs", strings.HasPrefix(route, "PUT /v1/periodic/"), strings.HasPrefix(route, "POST /v1/names/"):
		return false
	case route == "GET /v1/jobs", route == "GET /v1/counts", route == "GET /v1/periodic":
		httpjson.Reply(w, http.StatusOK, map[string][]any{strings.TrimPrefix(route, "GET /v1/"): {}})
	case route == "POST /v1/retry", route == "POST /v1/cancel":
		httpjson.Reply(w, http.StatusOK, map[string]int{"count": 0})
	case route == "GET /ping", route == "POST /v1/resume":
		httpjson.Reply(w, http.StatusOK, struct{}{})
	default:
		httpjson.Reply(w, http.StatusNotFound, map[string]string{"error": "no job has been submitted yet"})
	}
	return true
}

// ownMaster is the detector and the network of a session that talks only to its own master.
type ownMaster struct{ src batchhost.Source }

func (ownMaster) Detect(ctx context.Context, previous election.Peer) (election.Peer, error) {
	if self := (election.Peer{Address: "self"}); previous != self {
		return self, ctx.Err()
	}
	<-ctx.Done()
	return election.Peer{}, ctx.Err()
}

func (m ownMaster) Dial(context.Context, string) (net.Conn, error) { return m.src.Dial(), nil }

func (ownMaster) Listen(context.Context, string) (net.Listener, error) {
	return nil, errors.ErrUnsupported
}
