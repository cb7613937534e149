package server

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/service"
	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/cli/cmdutil"
	"github.com/meros-project/meros/internal/proto/transport"
)

// A devService is Marathon or Chronos in meros dev.
type devService struct {
	name   string
	status string       // its URL, or why it does not run
	server *http.Server // nil if it does not run
}

type devServices []devService

// startServices registers Marathon and Chronos with the node and serves each on its usual port.
// The caller closes the result, also after an error.
func (f *devFlags) startServices(cmd *cobra.Command, n *meros.Node, discovery bool, log *slog.Logger) (devServices, error) {
	roles := []string{"*", "marathon"}
	if f.demo {
		roles = []string{demoServiceRole}
	}

	var started devServices
	if f.console != "" {
		console, err := publishConsole(f.console, n, log)
		if err != nil {
			return nil, err
		}
		started = append(started, console)
	}

	for _, s := range []struct {
		name, address string
		run           service.Func
	}{
		{"marathon", f.marathon, marathon.Service(marathon.Config{Framework: framework.Config{Roles: roles}, Core: marathontypes.Config{CheckServices: discovery}})},
		{"chronos", f.chronos, chronos.Service(chronos.Config{})},
	} {
		if strings.EqualFold(s.address, "none") {
			if f.demo {
				return started, cmdutil.BadFlag(s.name, s.address, "must be HOST:PORT with --demo")
			}
			continue
		}
		if err := checkLoopback(s.name, s.address); err != nil {
			return started, err
		}
		ln, err := net.Listen("tcp", s.address)
		if err != nil && !cmd.Flags().Changed(s.name) {
			if !f.demo {
				started = append(started, devService{name: s.name, status: "not started: " + s.address + " is taken; choose another with --" + s.name})
				continue
			}
			ln, err = net.Listen("tcp", "127.0.0.1:0")
		}
		if err != nil {
			return started, cmdutil.BadFlag(s.name, s.address, err.Error())
		}
		address := ln.Addr().String()
		server := &http.Server{Handler: httpguard.Wrap(httpguard.Config{}, below("/service/"+s.name, n.Handler())),
			ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, ErrorLog: transport.ErrorLog(log)}
		go func() { _ = server.Serve(ln) }()
		started = append(started, devService{name: s.name, status: "http://" + address, server: server})
		err = n.Register(s.name, func(ctx context.Context, env service.Env) error {
			env.Address, env.Framework.WebURL = address, "http://"+address
			return s.run(ctx, env)
		})
		if err != nil {
			return started, err
		}
	}
	return started, nil
}

// below serves the part of h under prefix, so that requests pass the master's access checks.
func below(prefix string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.Clone(r.Context())
		if r.URL.Path = prefix + r.URL.Path; r.URL.RawPath != "" {
			r.URL.RawPath = prefix + r.URL.RawPath
		}
		h.ServeHTTP(w, r)
	})
}

func (all devServices) close() {
	for _, s := range all {
		if s.server != nil {
			_ = s.server.Close()
		}
	}
}
