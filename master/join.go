package master

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/replicas"
	"github.com/meros-project/meros/offer"
)

// A JoinToken is the secret that lets one new master join.
type JoinToken [16]byte

// hash is what the registry keeps of a token.
func (t JoinToken) hash() registry.Key {
	sum := sha256.Sum256(t[:])
	return registry.Key(sum[:16])
}

// The shortest and longest lifetime of a token.
const (
	MinTokenLife = time.Second
	MaxTokenLife = 7 * 24 * time.Hour
)

// NewToken creates a single-use token with a lifetime between MinTokenLife and MaxTokenLife. The
// token is replicated, so it survives a change of leader. Call it on the leader.
func (m *Master) NewToken(ctx context.Context, life time.Duration) (token JoinToken, expires time.Time, err error) {
	if life < MinTokenLife || life > MaxTokenLife {
		return token, expires, offer.Refuse(offer.ReasonInvalidField, fmt.Sprintf("token lifetime %s: allowed is %s to %s", life, MinTokenLife, MaxTokenLife))
	}
	if _, ok := m.cfg.Election.(election.NonVoters); !ok {
		return token, expires, ErrFixedMembership
	}
	ep := m.current.Load()
	if ep == nil {
		return token, expires, fmt.Errorf("master: make a token: %w", m.notLeading())
	}
	_, _ = rand.Read(token[:]) // never fails, see its documentation
	now := m.clock()().UTC().Round(0)
	expires = now.Add(life)
	if err := ep.commit(ctx, &registry.AddToken{Hash: token.hash(), Expires: expires, At: now}); err != nil {
		return token, expires, fmt.Errorf("master: make a token: %w", err)
	}
	return token, expires, nil
}

// JoinMember consumes a token and adds a new master as a non-voter; see PromoteMember. The new
// master chooses attempt at random and reuses it in retries, so that a lost answer does not waste
// the token. If the id or address belongs to a member, the call is refused and the token stays
// valid. Call it on the leader.
func (m *Master) JoinMember(ctx context.Context, p election.Peer, token JoinToken, attempt [16]byte) error {
	if err := checkMember(p); err != nil {
		return err
	}
	e, ok := m.cfg.Election.(election.NonVoters)
	if !ok {
		return ErrFixedMembership
	}
	ep := m.current.Load()
	if ep == nil {
		return fmt.Errorf("master: %s joins: %w", p.ID, m.notLeading())
	}
	members, err := e.Members(ctx)
	if err != nil {
		return m.memberError("join", p.ID, err)
	}
	for _, o := range members {
		same := o.Peer == p && !o.Voter // perhaps of this attempt
		if (o.ID == p.ID || o.Address == p.Address) && !same {
			return offer.Refuse(offer.ReasonDuplicateID, fmt.Sprintf("master %s at %s cannot join: %s at %s is a member; remove it first, or choose another id", p.ID, p.Address, o.ID, o.Address))
		}
	}
	if err := ep.commitOnce(ctx, registry.Key(attempt), &registry.UseToken{Hash: token.hash(), Member: p.ID, At: m.clock()().UTC().Round(0)}); err != nil {
		return fmt.Errorf("master: %s joins: %w", p.ID, err)
	}
	return m.memberError("join", p.ID, e.AddNonVoter(ctx, p))
}

// AddNonVoter adds a master that replicates the log but does not vote. Call it on the leader.
func (m *Master) AddNonVoter(ctx context.Context, p election.Peer) error {
	if err := checkMember(p); err != nil {
		return err
	}
	e, ok := m.cfg.Election.(election.NonVoters)
	if !ok {
		return ErrFixedMembership
	}
	return m.memberError("add", p.ID, e.AddNonVoter(ctx, p))
}

// PromoteMember makes a member a voter. Unlike AddMember, it never adds back a master that was
// removed.
func (m *Master) PromoteMember(ctx context.Context, p election.Peer) error {
	e, err := m.membership()
	if err != nil {
		return err
	}
	if m.current.Load() == nil {
		return m.memberError("promote", p.ID, election.ErrDeposed)
	}
	members, err := e.Members(ctx)
	if err != nil {
		return m.memberError("promote", p.ID, err)
	}
	for _, o := range members {
		if o.Peer == p {
			return m.AddMember(ctx, p)
		}
	}
	return offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("master %s at %s is not a member", p.ID, p.Address))
}

func checkMember(p election.Peer) error {
	if err := offer.ValidateID("member id", p.ID); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, "master: add member: "+err.Error())
	}
	if p.Address == "" {
		return offer.Refuse(offer.ReasonInvalidField, "master: add member "+p.ID+": address is empty (allowed: host:port)")
	}
	return nil
}

func (m *Master) replicaEnv() replicas.Env {
	return replicas.Env{Identity: m.identity, Credentials: m.credentials, Auditor: m.cfg.Auditor, Items: m.items, Log: m.log,
		Dial: m.cfg.Network.Dial, Leads: m.leads, Leader: m.leaderMessage, Members: m.Members,
		CheckMember: checkMember, Report: m.reportEvent}
}
