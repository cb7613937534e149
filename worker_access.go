package meros

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"

	"github.com/meros-project/meros/framework/web"
	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/host/hosted"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer/access"
)

// newReviewClient returns the client with which all checks of a node ask the masters.
func (n *Node) newReviewClient() *review.Client {
	client := web.ClusterAccess(n.Framework("node")).Authorizer.(*review.Client)
	node := n.config()
	client.Adjust(func(cfg *review.Config) {
		cfg.OwnAuthorizer = node.Authorizer != nil
		if node.NoMaster { // a master keeps the marker itself
			cfg.Marker = hosted.NewOpenMarker(node.Dir, node.Logger)
		}
	})
	return client
}

// watchPolicy lets a worker without a slave, which gets no pings, learn of the first policy.
func (n *Node) watchPolicy(ctx context.Context) error {
	n.review().WatchPolicy(ctx, n.cfg.Logger)
	return nil
}

func (n *Node) checker(component string) *access.Checker {
	return &access.Checker{
		Component:     component,
		Authenticator: or[access.Authenticator](n.cfg.Authenticator, n.review()),
		Authorizer:    or[access.Authorizer](n.cfg.Authorizer, n.review()),
		Auditor:       n.cfg.Auditor,
	}
}

// checked identifies the callers of a node without a master, by asking one.
func (n *Node) checked(component string, next http.Handler) http.Handler {
	checker := n.checker(component)
	return checker.Handler(httpguard.CapConnections(httpguard.Reauthenticate(checker.Authenticator, next)))
}

// checkedSlave applies the checks that the slave applies on its own port.
func (n *Node) checkedSlave() http.Handler {
	return n.checked("slave", httpguard.KeepSlavesOut(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n.Slave().Handler().ServeHTTP(w, r)
	})))
}

// checkedServices applies the checks that a master applies to /service/.
func (n *Node) checkedServices() http.Handler {
	services := n.services(nil)
	return n.checked("service", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, servicePrefix), "/")
		if n.serveScrape(w, r, name) {
			return
		}
		if access.Allow(w, r, access.UseService, access.Object{FrameworkName: name}) {
			services.ServeHTTP(w, r)
		}
	}))
}

// serveMounted passes a request of Handler to one of a worker's checked handlers.
func (n *Node) serveMounted(checked http.Handler, w http.ResponseWriter, r *http.Request) {
	if n.cfg.Authenticator != nil { // it replaces the cluster's check, which would refuse this
		if _, _, err := access.ActingFor(r, access.Principal{}, ""); err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
	}

	mount := review.Mount{IsScrape: httpguard.IsScrape(r), HasClusterCertificate: n.issuedByCluster(r.TLS)}
	checked.ServeHTTP(w, r.WithContext(n.review().WithMount(r.Context(), mount)))
}

func (n *Node) issuedByCluster(state *tls.ConnectionState) bool {
	if !transport.Known(state) {
		return false
	}
	secure, chain := n.Framework("node").TLS, state.VerifiedChains[0]
	if secure == nil || secure.ClientCAs == nil {
		return false
	}
	if identity := ca.Of(secure); identity != nil { // its authorities change
		_, err := identity.VerifyClient(chain)
		return err == nil
	}

	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := chain[0].Verify(x509.VerifyOptions{Roots: secure.ClientCAs, Intermediates: intermediates, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}
