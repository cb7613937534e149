package replicas

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/credentials"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// expectedVoters returns the listed names that no operator has removed; none on a master without a secret.
func (g *Gate) expectedVoters(members []election.Member) []string {
	if g == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(g.group.Names), func(name string) bool { return credentials.IsBarred(g.env.Items.Current(), members, name) })
}

// AddMember implements Master.AddMember. The gate is nil on a master without a secret.
func AddMember(ctx context.Context, env Env, gate *Gate, elector election.Membership, p election.Peer) error {
	return memberAdder{env, gate, elector}.add(ctx, p)
}

// A memberAdder carries out AddMember.
type memberAdder struct {
	env     Env
	gate    *Gate
	elector election.Membership
}

func (a memberAdder) add(ctx context.Context, p election.Peer) error {
	members, err := a.elector.Members(ctx)
	if err != nil {
		return err
	}
	listed := a.gate != nil && slices.Contains(a.gate.group.Names, p.Address)
	recorded := slices.ContainsFunc(members, func(o election.Member) bool { return o.Peer == p })
	if isReplicaItself(ctx, p) && !listed && !recorded { // it may be of a copy that has this cluster's CA
		return offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("the leader does not have %.200q in its list of masters", p.Address))
	}
	if holder, ok := a.callerAt(ctx, p.Address); ok {
		// A replica that was certified just before its removal must not undo that. A token may.
		if isReplicaItself(ctx, p) && credentials.IsBarred(a.env.Items.Current(), members, p.Address) {
			return offer.Refuse(offer.ReasonForbidden, "the leader "+errBarred.Error())
		}
		return a.addCaller(ctx, p, holder, members)
	}
	if listed && !slices.ContainsFunc(members, func(o election.Member) bool { return o.ID == p.ID }) {
		return a.readmit(ctx, p.Address)
	}
	add := a.elector.Add
	i := slices.IndexFunc(members, func(o election.Member) bool { return o.ID == p.ID })
	taken := slices.ContainsFunc(members, func(o election.Member) bool { return o.Address == p.Address })
	if i >= 0 && !taken {
		add = func(ctx context.Context, p election.Peer) error { return a.move(ctx, members[i].Address, p) }
	}
	if err := add(ctx, p); err != nil {
		return err
	}
	return a.liftBar(ctx, p.Address)
}

// isReplicaItself reports whether the caller has the certificate that the secret gives to p.
func isReplicaItself(ctx context.Context, p election.Peer) bool {
	caller, _ := access.PrincipalFrom(ctx)
	return caller.Credential == credentials.CertificatePrefix+ca.ReplicaSubject(p).ID
}

// move changes a member's address. Its certificates go first, so that a repeated request finishes an
// interrupted move: once the member has moved, nothing links them to it. A removal or replacement finds
// and revokes them by that address.
func (a memberAdder) move(ctx context.Context, from string, p election.Peer) error {
	var holders []string
	for _, h := range items.Decoded[ca.Holder](a.env.Items.Current(), items.HolderKind) {
		if h.Address == from && slices.Contains(h.Groups, access.GroupMaster) {
			holders = append(holders, h.ID)
		}
	}
	if err := a.recordAddress(ctx, holders, p.Address); err != nil {
		return err
	}
	err := a.elector.Add(ctx, p)
	mayHaveMoved := err == nil || ctx.Err() != nil || errors.Is(err, election.ErrUnknown)
	if mayHaveMoved {
		return err
	}
	_ = a.recordAddress(ctx, holders, from) // otherwise the repeated request finds them in place
	return err
}

func (a memberAdder) recordAddress(ctx context.Context, holders []string, address string) error {
	var changes []registry.ItemChange
	for _, id := range holders {
		var h ca.Holder
		if it := items.Get(a.env.Items.Current(), items.HolderKind, id, &h); it != nil {
			h.Address = address
			changes = append(changes, items.Put(items.HolderKind, id, it.Version, h))
		}
	}
	return a.env.Items.ChangeInBatches(ctx, changes)
}

// callerAt returns the ID of the caller's certificate, if that was issued to a master at the address.
func (a memberAdder) callerAt(ctx context.Context, address string) (holder string, ok bool) {
	caller, _ := access.PrincipalFrom(ctx)
	id, certified := strings.CutPrefix(caller.Credential, credentials.CertificatePrefix)
	if !certified || !caller.In(access.GroupMaster) {
		return "", false
	}
	var h ca.Holder
	items.Get(a.env.Items.Current(), items.HolderKind, id, &h)
	return id, h.Address == address || h.Address == "" // a restored registry may not know the address
}

// addCaller adds a master at its own request. If it has lost its directory, it replaces the member at
// its address, and the certificate on the lost disk is revoked.
func (a memberAdder) addCaller(ctx context.Context, p election.Peer, holder string, members []election.Member) error {
	add := a.elector.Add
	if e, ok := a.elector.(election.Replacer); ok {
		expected := a.gate.expectedVoters(members)
		add = func(ctx context.Context, p election.Peer) error { return e.Replace(ctx, p, expected) }
	}
	var own ca.Holder
	record := items.Get(a.env.Items.Current(), items.HolderKind, holder, &own)
	if err := add(ctx, p); err != nil || record == nil || own.Address != p.Address {
		return err
	}
	var replacedReplica string // its record may still have the address from before a rename
	if i := slices.IndexFunc(members, func(o election.Member) bool { return o.Address == p.Address && o.ID != p.ID }); i >= 0 {
		replacedReplica = ca.ReplicaSubject(members[i].Peer).ID
	}
	state, _ := a.env.Identity.State()
	for it, h := range items.Decoded[ca.Holder](a.env.Items.Current(), items.HolderKind) {
		_, revoked := state.Revoked[h.ID]
		earlierHere := h.Address == p.Address && it.Version < record.Version && slices.Contains(h.Groups, access.GroupMaster)
		predecessor := earlierHere || h.ID == replacedReplica
		if predecessor && !revoked && !h.Ended {
			if err := a.env.Credentials.Revoke(ctx, h, "another master has taken its address"); err != nil {
				return err
			}
		}
	}
	return a.liftBar(ctx, p.Address)
}

// readmit lets the secret admit a listed address again, and waits until that replica votes. The
// replica adds itself, because only it knows its ID.
func (a memberAdder) readmit(ctx context.Context, address string) error {
	for a.env.Leads() {
		if err := a.liftBar(ctx, address); err != nil {
			return err
		}
		members, err := a.elector.Members(ctx)
		if err != nil || hasVoterAt(members, address) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("replica %s may join, but has no vote yet; start it with an empty directory: %w", address, ctx.Err())
		case <-time.After(100 * time.Millisecond):
		}
	}
	return election.ErrDeposed
}

func (a memberAdder) liftBar(ctx context.Context, address string) error {
	if it, barred := a.env.Items.Current().Get(items.BarredKind, address); barred {
		return a.env.Items.Change(ctx, items.Delete(it))
	}
	return nil
}

func hasVoterAt(members []election.Member, address string) bool {
	return slices.ContainsFunc(members, func(o election.Member) bool { return o.Address == address && o.Voter })
}
