package founding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/replica"
	"github.com/meros-project/meros/internal/proto/transport"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/access/pki"
)

// These are in the master's directory, so that credentials and log are lost together.
const (
	credentialsDir = "pki"
	raftLogFile    = "raft.db"
)

// A replicaStart gets a replica its credentials and its place in the Raft cluster, before any part
// of the node runs.
type replicaStart struct {
	cfg    Settings
	hooks  Hooks
	group  replica.Group
	port   *sharedListener
	gate   *gate
	hasLog bool
}

func joinReplicas(ctx context.Context, c Settings, hooks Hooks, gate *gate) (Start, error) {
	secrets, err := c.Secrets()
	if err != nil {
		return Start{}, err
	}
	ln := c.Listener
	if ln == nil {
		ln, err = transport.ListenWhenFree(ctx, func() (net.Listener, error) { return c.Network.Listen(ctx, c.Listen) })
		if err != nil {
			return Start{}, fmt.Errorf("meros: Config.Listen: %w", err)
		}
	}
	s := replicaStart{cfg: c, hooks: hooks, port: shareListener(ln), gate: gate}
	s.group = replica.Group{Replicas: ca.Replicas{Cluster: c.Cluster, Names: c.Masters, Self: c.Address, Secrets: secrets}, Dial: c.Network.Dial}
	s.group.TrustsTenants = c.AllowUnconfinedTenants
	start, err := s.run(ctx)
	if errors.Is(err, errRestored) {
		if err = gate.finishRestore(); err == nil {
			start, err = s.run(ctx)
		}
	}
	if err != nil {
		_ = s.port.Close()
		return Start{}, fmt.Errorf("meros: join the replicas: %w", err)
	}
	return start, nil
}

func (s replicaStart) run(ctx context.Context) (Start, error) {
	c := &s.cfg
	s.hasLog = s.gate.dir.has(raftLogFile)
	if err := s.checkLog(); err != nil {
		return Start{}, err
	}
	dir, err := election.OpenFolder(c.raftDir(), election.Identity{Elector: "raft", Cluster: s.group.Cluster}) // draws a new directory's ID
	if err != nil {
		return Start{}, err
	}
	defer dir.Close()
	self := election.Peer{ID: dir.Identity.Node, Address: s.group.Self}
	creds, err := s.credentials(ctx, self)
	if err != nil {
		return Start{}, err
	}
	id := ca.Of(creds.TLS())
	id.SetReplicas(s.group.Replicas)
	if err := certifyHosts(id, self.Address, c.TLSHosts); err != nil {
		return Start{}, err
	}
	bootstrap := []election.Peer{}
	switch seed := id.Seed(); {
	case id.IsFounding(self):
		bootstrap = seed.Peers
	case s.hasLog:
	case seed != nil && len(seed.Peers) == 0:
		return Start{}, offer.Refuse(offer.ReasonInvalidField, "meros: Config.Secret or SecretFile: replicas create their own authority; "+
			"remove the unused one in "+filepath.Dir(creds.Files().Key))
	default:
		if err := id.ForgetVote(); err != nil {
			return Start{}, err
		}
	}
	start := Start{Raft: c.Raft, Credentials: creds, Listener: s.port}
	start.Raft.Bootstrap = bootstrap
	start.Raft.Join = len(bootstrap) == 0
	start.Raft.MovedFrom, start.Raft.MovedTo = c.formerMasters(), c.Masters
	return start, nil
}

// certifyHosts adds hosts to a replica's certificate. Its own comes last, in case the limit has dropped it.
func certifyHosts(id *ca.Identity, address string, hosts []string) error {
	if len(hosts) == 0 {
		return nil
	}
	own, _, _ := net.SplitHostPort(address)
	for _, host := range append(slices.Clone(hosts), own) {
		if err := id.CertifyHost(host); err != nil {
			return fmt.Errorf("certify Config.TLSHosts: %w", err)
		}
	}
	return nil
}

func (s replicaStart) credentials(ctx context.Context, self election.Peer) (*pki.Credentials, error) {
	c := &s.cfg
	if c.Credentials != nil {
		return c.Credentials, s.followMove(self, ca.Of(c.Credentials.TLS()))
	}
	dir := filepath.Join(c.raftDir(), credentialsDir)
	if !ca.Exists(dir) {
		a := &replica.Applicant{Group: s.group, Dir: dir, Node: self.ID, HasLog: s.hasLog, Logger: c.Logger}
		if !s.hasLog {
			a.BeforeFounding = s.gate.beforeReplicasFound
			a.NeedsRestore = s.gate.needsCommand
		}
		if err := s.apply(ctx, a); err != nil {
			return nil, err
		}
	}
	if err := s.recertifyIfRevoked(self, dir); err != nil {
		return nil, err
	}
	// Without an address, or Open would ask the stored contacts about a move.
	creds, err := pki.Open(ctx, pki.Config{Dir: dir, Groups: []string{access.GroupMaster}, Logger: c.Logger})
	if err != nil {
		return nil, err
	}
	return creds, s.followMove(self, ca.Of(creds.TLS()))
}

// apply runs an applicant, and meanwhile serves it and the probes on the master's port.
func (s replicaStart) apply(ctx context.Context, a *replica.Applicant) error {
	temporary, err := ca.TemporaryTLS()
	if err = cmp.Or(err, a.Open()); err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("POST "+replica.Path, a.Handler())
	mux.Handle("/", s.hooks.Waiting(a.Ready, a.AwaitsRestore))
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() {
		defer cancel()
		ln := transport.ListenTLS(s.port.lend(), temporary)
		served <- transport.ServeHTTP(ctx, ln, mux, nil, transport.NewLimit(s.hooks.MaxAnonymous, s.hooks.MaxAnonymous/4), a.Logger)
	}()
	err = a.Run(ctx)
	cancel()
	return cmp.Or(<-served, err)
}
