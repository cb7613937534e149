package replicas

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/auth/replica"
	"github.com/meros-project/meros/internal/core/message"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// replicaCredential stands for the secret in the audit log.
const replicaCredential = "replica secret"

var (
	errBarred   = errors.New("refuses a replica that an operator has removed or revoked")
	errNoQuorum = errors.New("knows no leader (if a majority has lost its directories, stop all replicas and run meros recover-quorum on one that has not)")
)

// Env is what this package needs of its master.
type Env struct {
	Identity    *ca.Identity // may be nil
	Credentials *credentials.Service
	Auditor     access.Auditor // may be nil
	Items       items.Table
	Log         *slog.Logger

	Dial        func(ctx context.Context, address string) (net.Conn, error)
	Leads       func() bool
	Leader      func() (leader *message.Leader, ownReign uint64)
	Members     func(context.Context) ([]election.Member, error)
	CheckMember func(election.Peer) error
	Report      func(offer.Problem) // lists an event
}

// A Gate issues credentials to the listed masters that know the secret.
type Gate struct {
	env   Env
	group replica.Group
	watch replicaWatch
}

// NewGate returns nil for a master without a secret.
func NewGate(env Env) *Gate {
	replicas := env.Identity.Replicas()
	if replicas == nil {
		return nil
	}
	return &Gate{env: env, group: replica.Group{Replicas: *replicas, Dial: env.Dial}}
}

// Mount serves the replicas' route in front of next, whose Authenticator would not know them.
func (g *Gate) Mount(next http.Handler) http.Handler {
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

func (g *Gate) answer(r *http.Request, in replica.Request) replica.Status {
	if in.CSR == nil {
		return replica.Status{Member: true}
	}
	peer := election.Peer{ID: in.Node, Address: in.From}
	issued, err := g.admit(r.Context(), peer, in.CSR)
	if err != nil {
		return replica.Status{Member: true, Refusal: err.Error(), Barred: errors.Is(err, errBarred)}
	}
	g.env.Log.Info("issued a certificate to a replica", "address", peer.Address, "id", peer.ID, "remote", r.RemoteAddr)
	g.audit(r, credentials.CertificatePrefix+ca.ReplicaSubject(peer).ID, access.Allowed)
	status := replica.Status{Member: true, Credentials: &issued}
	if g.env.Identity.IsFounding(peer) {
		status.Seed = g.env.Identity.Seed()
	}
	return status
}

func (g *Gate) audit(r *http.Request, object string, result access.Result) {
	if auditor := g.env.Auditor; auditor != nil {
		auditor.Audit(access.Record{Time: time.Now(), Component: "master", From: r.RemoteAddr, Request: "POST " + replica.Path,
			Credential: replicaCredential, Object: access.Object{Name: object}, Result: result})
	}
}

// admit certifies a replica's key. An error reads as the end of a sentence about this master.
func (g *Gate) admit(ctx context.Context, peer election.Peer, request []byte) (ca.Response, error) {
	if !slices.Contains(g.group.Others(), peer.Address) {
		return ca.Response{}, fmt.Errorf("does not have %.200q in its list of masters", peer.Address)
	}
	csr, err := credentials.ParseCSR(request)
	if err = errors.Join(err, g.env.CheckMember(peer)); err != nil {
		return ca.Response{}, fmt.Errorf("refuses the request: %w", err)
	}
	members, err := g.env.Members(ctx)
	if err != nil {
		return ca.Response{}, errors.New("is starting")
	}
	state, _ := g.env.Identity.State()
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
	answer, holder, err := g.env.Credentials.Issue(state, subject, csr)
	if err == nil && !recorded {
		holder.Address = peer.Address
		err = g.env.Items.Change(ctx, items.Put(items.HolderKind, holder.ID, registry.AnyVersion, holder))
	}
	if err != nil {
		return ca.Response{}, fmt.Errorf("failed to issue a certificate: %w", err)
	}
	answer.Seal = g.env.Identity.Seal()
	return answer, nil
}

// subjectFor gives a replica this master's principal, which all instances of a framework must share.
func (g *Gate) subjectFor(peer election.Peer) ca.Subject {
	subject, own := ca.ReplicaSubject(peer), ca.SubjectOf(g.env.Identity.Leaf())
	subject.Principal, subject.Lifetime = own.Principal, own.Lifetime
	return subject
}

// checkNewcomer returns why this master cannot admit a replica with a new ID.
func (g *Gate) checkNewcomer(peer election.Peer, members []election.Member) error {
	switch leader, reign := g.env.Leader(); {
	case !leader.Known:
		return errNoQuorum
	case reign == 0:
		return errors.New("leaves the decision to the leader " + leader.Address)
	}
	if _, _, err := g.env.Credentials.Authority(); err != nil {
		return errors.New("has not stored the CA yet")
	}
	if credentials.IsBarred(g.env.Items.Current(), members, peer.Address) {
		return fmt.Errorf("%w; to admit it again, run meros members --add %s", errBarred, peer.Address)
	}
	return nil
}
