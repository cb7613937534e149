//go:build integration

package slips

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/api/tunnel"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/internal/storage/datadir"
	"github.com/meros-project/meros/offer/access/pki"
)

// A forwarder is a server that passes requests on to the one that carries them out.
type forwarder string

const (
	direct          forwarder = ""
	follower        forwarder = "follower"         // a master that does not lead
	standby         forwarder = "standby"          // a framework's instance that does not lead
	frameworkTunnel forwarder = "framework tunnel" // the leader, for a framework that runs as a task
)

// checkForwarder compares the outcomes through a forwarder with those at the leader.
func checkForwarder(t *testing.T, a *api, via forwarder, requests []request, atLeader []outcome) {
	for n, got := range try(t, a, via, requests) {
		want := atLeader[n]
		abdicates := requests[n].path == "/v2/leader" // Marathon then stays up only if it has a standby
		sameEffect := abdicates || slices.Equal(anyPlacement(got.changes), anyPlacement(want.changes))
		if got.status != want.status || !sameEffect {
			t.Errorf("%v\n\tat the leader: %d %q\n\tthrough a %s: %d %q %.200s",
				requests[n], want.status, want.changes, via, got.status, got.changes, got.answer)
		}
	}
}

var placement = regexp.MustCompile(`^adds (ash|birch|process on slave \d)`)

// anyPlacement hides on which slave something was added, which differs from one world to the next.
func anyPlacement(changes []string) (all []string) {
	for _, c := range changes {
		all = append(all, placement.ReplaceAllString(c, "adds"))
	}
	slices.Sort(all)
	return all
}

// entry returns the handler of the world's forwarder, and the prefix at which it serves the world's API.
func (w *world) entry() (_ http.Handler, prefix string) {
	switch w.via {
	case follower, standby:
		return w.follower.Handler(), w.api.prefix
	case frameworkTunnel:
		return w.nodes[0].Handler(), w.expand("/frameworks/$TUNNEL/api")
	}
	return w.nodes[0].Handler(), w.api.prefix
}

// sendVia passes a request for the world's API to the world's forwarder, if it has one.
func (w *world) sendVia(r request) (status int, body string) {
	if w.via == direct { // the API may be a slave's
		return w.send(w.api.prefix, r)
	}
	handler, prefix := w.entry()
	return w.sendTo(handler, prefix, r)
}

// startFollower adds a second master, which also hosts the standby instances.
func (w *world) startFollower(dir string) {
	const address = "127.0.0.1:3"
	leader := w.nodes[0].Master()
	cfg := meros.Config{Dir: filepath.Join(dir, "follower"), Listen: address, NoSlave: true, Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
		Master: w.masterConfig(dir)}

	if w.api.secured {
		join, err := leader.CreateToken(w.t.Context(), pki.TokenSpec{Principal: "master", Groups: []string{"master"}, Join: true})
		require.NoError(w.t, err)
		cfg.Credentials, err = pki.Open(w.t.Context(), pki.Config{Dir: filepath.Join(cfg.Dir, "pki"), Token: join.Token, Address: address})
		require.NoError(w.t, err)
	} else {
		cfg.Raft.Join = true
		var adding sync.WaitGroup // the node is ready once it is a member
		defer adding.Wait()
		adding.Go(func() {
			settle()
			assert.NoError(w.t, leader.AddNonVoter(w.t.Context(), election.Peer{ID: datadir.DeriveID(address), Address: address}))
		})
	}
	w.follower = w.start(cfg)
	settle()
}

// register starts a framework on the master's node, and puts the world's forwarder in front of it.
func (w *world) register(name string, newInstance func() service.Func) {
	run := newInstance()
	if w.via == frameworkTunnel {
		run = w.throughTunnel(run)
	}
	require.NoError(w.t, w.nodes[0].Register(name, run))
	settle()

	switch w.via {
	case standby:
		require.NoError(w.t, w.follower.Register(name, newInstance()))
		settle()
	case frameworkTunnel:
		w.learn("$TUNNEL", w.must("", "GET /frameworks"), `"id":"(f-\d+)"`)
	}
}

// throughTunnel also serves a framework's API as service.RunAsTask does.
func (w *world) throughTunnel(run service.Func) service.Func {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return transport.Dialer{Network: w.network}.Dial(ctx, masterAddress, transport.HTTP)
	}
	return func(ctx context.Context, env service.Env) error {
		var serving sync.WaitGroup
		defer serving.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()

		mount, address := env.Handle, tunnel.NewWebURL()
		env.Framework.WebURL = address
		env.Handle = func(api http.Handler) {
			mount(api)
			serving.Go(func() { _ = tunnel.ServeAPI(ctx, dial, address, api, slog.New(slog.DiscardHandler)) }) // without it, the requests fail
		}
		return run(ctx, env)
	}
}
