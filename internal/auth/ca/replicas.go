package ca

import (
	"crypto/ecdsa"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/offer/access"
)

// Replicas describes masters that admit each other by a shared secret; package replica has the
// protocol. It is never stored.
type Replicas struct {
	Cluster string
	Names   []string // the advertised addresses; the first one founds the cluster
	Self    string
	Secrets []string // two while the secret is being changed
	// TrustsTenants lets a slave with these credentials run tenants' tasks without confining them.
	TrustsTenants bool
}

// SetReplicas adds a secret to the credentials. Call it before a master uses them.
func (id *Identity) SetReplicas(r Replicas) { id.replicas = &r }

// Replicas returns nil without a secret. It accepts nil.
func (id *Identity) Replicas() *Replicas {
	if id == nil {
		return nil
	}
	return id.replicas
}

// ReplicaSubject returns the subject of a replica's certificate. Its ID follows from the Raft ID, so
// that every master issues the same one and one revocation covers them all.
func ReplicaSubject(p election.Peer) Subject {
	groups := []string{access.GroupMaster, access.GroupSlave, access.GroupFramework}
	host, _, _ := net.SplitHostPort(p.Address)
	return Subject{ID: IDOf([]byte(p.ID)), Principal: nodePrincipal(groups), Groups: groups, Hosts: []string{host}, Lifetime: 30 * day}
}

// FoundReplicas creates an authority in dir for peers, of which this master is the first.
func FoundReplicas(dir string, peers []election.Peer) error {
	var addresses []string
	for _, p := range peers {
		addresses = append(addresses, p.Address)
	}
	slices.Sort(addresses)
	now, seal := time.Now(), NewSeal()
	state, err := State{Masters: addresses}.rotate(seal, now, nil)
	if err != nil {
		return err
	}
	cert, founder, err := selfSign(state, seal, ReplicaSubject(peers[0]), now)
	if err != nil {
		return err
	}
	founder.Address = peers[0].Address
	seed := &Seed{Founder: founder, Peers: peers}
	for _, p := range peers[1:] {
		seed.Others = append(seed.Others, Holder{Subject: ReplicaSubject(p), Address: p.Address, Issuer: founder.Issuer, Expires: founder.Expires})
	}
	return create(dir, stored{State: state, Seal: seal, Seed: seed, Joined: true, Member: true}, cert)
}

// IsFounding reports whether p is in the first configuration of replicas whose authority is not in
// the registry yet. It accepts nil.
func (id *Identity) IsFounding(p election.Peer) bool {
	if id == nil {
		return false
	}
	seed := id.Seed()
	return seed != nil && slices.Contains(seed.Peers, p)
}

// An Enrollment is a key that waits for its certificate.
type Enrollment struct {
	CSR []byte
	key *ecdsa.PrivateKey
}

// NewEnrollment makes a key, and the directory for the credentials.
func NewEnrollment(dir string) (Enrollment, error) {
	if err := makeDir(dir, 0o700); err != nil {
		return Enrollment{}, err
	}
	key, csr, err := newRequest()
	return Enrollment{csr, key}, err
}

// Complete stores a master's answer in dir. The seed is nil unless the cluster is being founded.
func (e Enrollment) Complete(dir string, answer Response, seed *Seed, contacts []string) error {
	cert, err := pair(answer.Chain, e.key)
	if err != nil {
		return err
	}
	return create(dir, stored{State: answer.State, Contacts: contacts, Seal: answer.Seal, Seed: seed, Joined: true, Member: seed != nil}, cert)
}

// WaitingReplica is the common name in the certificate of TemporaryTLS.
const WaitingReplica = "a replica that has not joined"

// ErrReplicaWaits explains a WaitingReplica. Its text is fixed, because neither side can authenticate the other.
var ErrReplicaWaits = errors.New("this replica has not joined a cluster yet: it waits for the other replicas or, " +
	"if all have lost their directories, for the restore of a backup; its log says what to do")

// TemporaryTLS returns a server's configuration with a certificate that nobody trusts. It fails the
// handshake of a Client, which would take it for another cluster's master and give up.
func TemporaryTLS() (*tls.Config, error) {
	now, seal := time.Now(), NewSeal()
	state, err := State{}.rotate(seal, now, nil)
	if err != nil {
		return nil, err
	}
	cert, _, err := selfSign(state, seal, Subject{Principal: WaitingReplica, Lifetime: year}, now)
	choose := func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if hello.ServerName == masterName {
			return nil, errors.New("this replica is not a master yet")
		}
		return &cert, nil
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, NextProtos: []string{"http/1.1"}, GetCertificate: choose}, err
}

// WantsVote reports whether BecomeMember has yet to succeed.
func (id *Identity) WantsVote() bool {
	s := id.current.Load().stored
	return s.Joined && !s.Member
}

// ForgetVote makes BecomeMember ask again, for a master that has lost its log.
func (id *Identity) ForgetVote() error {
	if id.WantsVote() {
		return nil
	}
	return id.update(func(s *stored) bool {
		s.Joined, s.Member = true, false
		return true
	})
}
