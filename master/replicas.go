package master

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/replica"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// replicaCredential stands for the secret in the audit log.
const replicaCredential = "replica secret"

var (
	errBarred   = errors.New("refuses a replica that an operator has removed or revoked")
	errNoQuorum = errors.New("knows no leader (if a majority has lost its directories, stop all replicas and run meros recover-quorum on one that has not)")
)

// A replicaGate issues credentials to the listed masters that know the secret.
type replicaGate struct {
	m     *Master
	group replica.Group
	watch replicaWatch
}

// newReplicaGate returns nil for a master without a secret.
func newReplicaGate(m *Master) *replicaGate {
	replicas := m.identity.Replicas()
	if replicas == nil {
		return nil
	}
	return &replicaGate{m: m, group: replica.Group{Replicas: *replicas, Dial: m.cfg.Network.Dial}}
}

// mount serves the replicas' route in front of next, whose Authenticator would not know them.
func (g *replicaGate) mount(next http.Handler) http.Handler {
	if g == nil {
		return next
	}
	replicas := g.group.Handler(g.answer, g.reportWrongSecret)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Path == replica.Path {
			replicas.ServeHTTP(w, r)
		} else {
			next.ServeHTTP(w, r)
		}
	})
}

func (g *replicaGate) answer(r *http.Request, in replica.Request) replica.Status {
	if in.CSR == nil {
		return replica.Status{Member: true}
	}
	peer := election.Peer{ID: in.Node, Address: in.From}
	issued, err := g.admit(r.Context(), peer, in.CSR)
	if err != nil {
		return replica.Status{Member: true, Refusal: err.Error(), Barred: errors.Is(err, errBarred)}
	}
	g.m.log.Info("issued a certificate to a replica", "address", peer.Address, "id", peer.ID, "remote", r.RemoteAddr)
	g.audit(r, credentials.CertificatePrefix+ca.ReplicaSubject(peer).ID, access.Allowed)
	status := replica.Status{Member: true, Credentials: &issued}
	if g.m.identity.IsFounding(peer) {
		status.Seed = g.m.identity.Seed()
	}
	return status
}

func (g *replicaGate) audit(r *http.Request, object string, result access.Result) {
	if auditor := g.m.cfg.Auditor; auditor != nil {
		auditor.Audit(access.Record{Time: time.Now(), Component: "master", From: r.RemoteAddr, Request: "POST " + replica.Path,
			Credential: replicaCredential, Object: access.Object{Name: object}, Result: result})
	}
}

// admit certifies a replica's key. An error reads as the end of a sentence about this master.
func (g *replicaGate) admit(ctx context.Context, peer election.Peer, request []byte) (ca.Response, error) {
	m := g.m
	if !slices.Contains(g.group.Others(), peer.Address) {
		return ca.Response{}, fmt.Errorf("does not have %.200q in its list of masters", peer.Address)
	}
	csr, err := credentials.ParseCSR(request)
	if err = errors.Join(err, checkMember(peer)); err != nil {
		return ca.Response{}, fmt.Errorf("refuses the request: %w", err)
	}
	members, err := m.Members(ctx)
	if err != nil {
		return ca.Response{}, errors.New("is starting")
	}
	state, _ := m.identity.State()
	subject := g.subjectFor(peer)
	// A founding member is on record already, and there may be no leader without its vote.
	recorded := slices.ContainsFunc(members, func(o election.Member) bool { return o.Peer == peer && o.Voter })
	if !recorded {
		if err := g.checkNewcomer(peer, members); err != nil {
			return ca.Response{}, err
		}
	}
	if _, revoked := state.Revoked[subject.ID]; revoked {
		return ca.Response{}, fmt.Errorf("%w; empty its directory", errBarred)
	}
	if err := state.Permits(subject.Hosts); err != nil {
		return ca.Response{}, fmt.Errorf("refuses the request: %w", err)
	}
	// Without this call, a removed replica could claim the name of another.
	switch found, err := g.group.Ask(ctx, peer.Address, replica.Request{}); {
	case err != nil:
		return ca.Response{}, fmt.Errorf("finds that %s %w", peer.Address, err)
	case found.Node != peer.ID || !bytes.Equal(found.CSR, request):
		return ca.Response{}, fmt.Errorf("finds another process at %s", peer.Address)
	}
	answer, holder, err := m.credentials.Issue(state, subject, csr)
	if err == nil && !recorded {
		holder.Address = peer.Address
		err = m.items.Change(ctx, items.Put(items.HolderKind, holder.ID, registry.AnyVersion, holder))
	}
	if err != nil {
		return ca.Response{}, fmt.Errorf("failed to issue a certificate: %w", err)
	}
	answer.Seal = m.identity.Seal()
	return answer, nil
}

// subjectFor gives a replica this master's principal, which all instances of a framework must share.
func (g *replicaGate) subjectFor(peer election.Peer) ca.Subject {
	subject, own := ca.ReplicaSubject(peer), ca.SubjectOf(g.m.identity.Leaf())
	subject.Principal, subject.Lifetime = own.Principal, own.Lifetime
	return subject
}

// checkNewcomer returns why this master cannot admit a replica with a new ID.
func (g *replicaGate) checkNewcomer(peer election.Peer, members []election.Member) error {
	switch leader, reign := g.m.leaderMessage(); {
	case !leader.Known:
		return errNoQuorum
	case reign == 0:
		return errors.New("leaves the decision to the leader " + leader.Address)
	}
	if _, _, err := g.m.credentials.Authority(); err != nil {
		return errors.New("has not stored the CA yet")
	}
	if credentials.IsBarred(g.m.items.Current(), members, peer.Address) {
		return fmt.Errorf("%w; to admit it again, run meros members --add %s", errBarred, peer.Address)
	}
	return nil
}
