package web

import (
	"context"
	"net"
	"net/http"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer/access"
)

// TrustCallers wraps the handler of a node, a master or a framework for a program that authenticates
// its users itself. Put the program's check in front of it:
//
//	mux.Handle("/cluster/", signIn(web.TrustCallers(node.Handler())))
//
// Every request that gets there may do everything, from any address. That ends once a policy, an
// Authenticator or an Authorizer decides, or the framework has a checker that asks for certificates.
//
// A node with a secret installs a policy, so TrustCallers has no effect there. Set
// meros.Config.Authenticator instead, which gives your users a name and groups for the policy.
func TrustCallers(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler.ServeHTTP(w, httpguard.Vouch(r)) })
}

// ClusterAccess returns a checker that applies the cluster's certificates, tokens and policy to the
// HTTP interface of a framework, as marathon.Config.Access or around any handler. It asks the masters
// of cfg and caches their answers for a few seconds. If cfg.TLS has ClientCAs, serve the interface
// with that configuration. Set the checker's Auditor before its first use to get an audit log.
func ClusterAccess(cfg framework.Config) *access.Checker {
	cfg = plain.Clone(cfg)
	dialer := transport.Dialer{Network: cfg.Network, TLS: cfg.TLS, Domain: cfg.TLSDomain, Insecure: cfg.Insecure}
	client := review.New(review.Config{
		Masters: func(ctx context.Context) []string {
			if id := ca.Of(cfg.TLS); cfg.Detector == nil && id.BuiltIn() { // it names masters that joined later
				return ca.Union(cfg.Masters, id.Masters())
			}
			if cfg.Detector == nil {
				return cfg.Masters
			}
			leader, err := cfg.Detector.Detect(ctx, election.Peer{})
			if err != nil {
				return nil
			}
			return []string{leader.Address}
		},
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.Dial(ctx, address, transport.HTTP)
		},
		Certificates: cfg.TLS != nil && cfg.TLS.ClientCAs != nil, Domain: cfg.TLSDomain, Self: principalOf(&cfg),
		OnlyLoopback: cfg.TLS == nil && !cfg.Insecure,
	})
	return &access.Checker{Component: cfg.Name, Authenticator: client, Authorizer: client}
}
