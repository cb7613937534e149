package master

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/mastercore"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

const (
	slaveHolderKind = "slave-holder" // by slave ID, each a slaveHolder
	removalKind     = "removal"      // by member ID, the address of a master that is being removed

	upkeepInterval = 500 * time.Millisecond
	pruneInterval  = 10 * time.Minute
	// goneGrace lets a slave that was marked gone hear of it before its connection is closed.
	goneGrace = 2 * time.Second
)

// A slaveHolder says with which certificate a slave has registered, and since when. It is a stored
// format.
type slaveHolder struct {
	Holder string    `json:"holder"`
	Since  time.Time `json:"since"`
}

// runPKI applies the committed authority to this master's identity. While the master leads, it also
// stores a new authority, revokes removed nodes and deletes expired records.
func (m *Master) runPKI(ctx context.Context) {
	interval := pruneInterval
	if m.pki.identity.BuiltIn() {
		interval = upkeepInterval
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var adopted uint64
	var pruned time.Time
	for {
		table, changed := m.items.Watch()
		if it, ok := table.Get(items.AuthorityKind, ""); ok && it.Version != adopted && m.pki.identity.BuiltIn() {
			var state ca.State
			adopted = it.Version
			if items.Get(table, items.AuthorityKind, "", &state) != nil {
				m.adopt(state)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			continue
		case <-tick.C:
		}
		if m.current.Load() == nil {
			continue
		}
		err := errors.Join(m.keepAuthority(ctx), m.afterRestore().ForgetLaterSlaves(ctx))
		if err == nil && time.Since(pruned) > pruneInterval/2 {
			pruned, err = time.Now(), m.pruneExpired(ctx)
		}
		if err != nil && ctx.Err() == nil && m.current.Load() != nil {
			m.log.Warn("failed to update tokens and certificates; will try again", "err", err)
		}
	}
}

func (m *Master) keepAuthority(ctx context.Context) error {
	if !m.pki.identity.BuiltIn() {
		return nil
	}
	if err := m.storeAuthority(ctx); err != nil {
		return err
	}
	return errors.Join(m.recordOwnAddress(ctx), m.followMembers(ctx), m.recordUnlisted(ctx), m.storeSlaveHolders(ctx), m.revokeGoneSlaves(ctx),
		m.afterRestore().RevokeFormerMasters(ctx))
}

// storeAuthority commits this master's copy of the authority if the registry has none or an older
// one. That is so in a new cluster, and after a restore, which thus undoes no rotation or
// revocation.
func (m *Master) storeAuthority(ctx context.Context) error {
	own, _ := m.pki.identity.State()
	if it, ok := m.items.Current().Get(items.AuthorityKind, ""); ok && m.pki.stored == [2]uint64{it.Version, uint64(own.Version)} {
		return nil // decoding it takes milliseconds with a long list of revoked certificates
	}
	var committed ca.State
	var version uint64
	if it := items.Get(m.items.Current(), items.AuthorityKind, "", &committed); it != nil {
		version = it.Version
	}
	if committed.Version >= own.Version {
		m.pki.stored = [2]uint64{version, uint64(own.Version)}
		return nil
	}
	changes := []registry.ItemChange{items.Put(items.AuthorityKind, "", version, own)}
	if version == 0 && !m.hasPolicy() {
		changes = append(changes, defaultPolicyChanges()...)
	}
	if seed := m.pki.identity.Seed(); seed != nil {
		changes = append(changes, items.Put(items.HolderKind, seed.Founder.ID, registry.AnyVersion, seed.Founder))
		for _, h := range seed.Others {
			changes = append(changes, items.Put(items.HolderKind, h.ID, registry.AnyVersion, h))
		}
		for id, grant := range seed.Grants {
			changes = append(changes, items.Put(items.TokenKind, id, registry.AnyVersion, grant))
		}
	}
	if err := m.items.Change(ctx, changes...); err != nil {
		return err
	}
	m.log.Info("stored the CA in the registry", "fingerprint", own.Issuer())
	return nil
}

// followMembers publishes the masters' addresses, and revokes masters whose removal is complete.
func (m *Master) followMembers(ctx context.Context) error {
	addresses, members, err := m.publishMasters(ctx)
	if err != nil || len(addresses) == 0 {
		return err
	}
	ids := map[string]bool{}
	for _, member := range members {
		ids[member.ID] = true
	}
	isOwn := func(member election.Member) bool { return member.Address == m.advertise }
	leaving := len(members) > 0 && !slices.ContainsFunc(members, isOwn) // this leader has removed itself
	for removal := range m.items.Current().OfKind(removalKind) {
		if ids[removal.Key] || leaving { // its successor must find the record, and revoke it
			continue
		}
		for _, h := range items.Decoded[ca.Holder](m.items.Current(), items.HolderKind) {
			if h.Address == string(removal.Value) && slices.Contains(h.Groups, access.GroupMaster) && !slices.Contains(addresses, h.Address) {
				if err := m.revoke(ctx, h, "the master was removed"); err != nil {
					return err
				}
			}
		}
		if address := string(removal.Value); !slices.Contains(addresses, address) {
			if err := m.replicas.bar(ctx, address); err != nil {
				return err
			}
		}
		if err := m.items.Change(ctx, items.Delete(removal)); err != nil {
			return err
		}
	}
	return nil
}

// removeAndRevoke removes a master. It records the intent first, and followMembers does the
// revoking, because a leader that removes itself can commit nothing afterwards. A master that asks
// is replacing its own damaged state, and keeps its certificate.
func (m *Master) removeAndRevoke(ctx context.Context, e election.Membership, id string) error {
	caller, _ := access.PrincipalFrom(ctx)
	if !m.pki.identity.BuiltIn() || caller.In(access.GroupMaster) || m.current.Load() == nil {
		return e.Remove(ctx, id)
	}
	members, err := e.Members(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(members, func(member election.Member) bool { return member.ID == id })
	if i < 0 {
		return e.Remove(ctx, id)
	}
	intent := registry.ItemChange{Kind: removalKind, Key: id, Version: registry.AnyVersion, Value: []byte(members[i].Address)}
	if err := m.items.Change(ctx, intent); err != nil {
		return err
	}
	if err = e.Remove(ctx, id); err != nil && !errors.Is(err, election.ErrDeposed) {
		intent.Value = nil
		_ = m.items.Change(ctx, intent) // one that is left has no effect while the master is a member
	}
	return err
}

// noteSlaveHolder remembers with which certificate a slave registered. It runs on the loop.
func (ep *epoch) noteSlaveHolder(n mastercore.Note) {
	p := &ep.m.pki
	if !p.identity.BuiltIn() || n.Event != "slave admitted" && n.Event != "slave registered" {
		return
	}
	ep.mu.Lock()
	c := ep.conns[ep.core.SlaveConn(n.Slave)]
	ep.mu.Unlock()
	if c != nil {
		holder := c.t.Holder()
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.slaves == nil {
			p.slaves = map[offer.SlaveID]slaveHolder{}
		}
		p.slaves[n.Slave] = slaveHolder{holder, time.Now().UTC()}
	}
}

func (m *Master) storeSlaveHolders(ctx context.Context) error {
	m.pki.mu.Lock()
	table := m.items.Current()
	maps.DeleteFunc(m.pki.slaves, func(slave offer.SlaveID, seen slaveHolder) bool {
		var stored slaveHolder
		items.Get(table, slaveHolderKind, string(slave), &stored)
		return seen.Holder == "" || seen.Holder == stored.Holder
	})
	var changes []registry.ItemChange
	for slave, seen := range m.pki.slaves {
		changes = append(changes, items.Put(slaveHolderKind, string(slave), registry.AnyVersion, seen))
	}
	m.pki.mu.Unlock()
	return m.items.ChangeInBatches(ctx, changes)
}

// revokeGoneSlaves revokes the certificates of slaves that were marked gone. It spares a
// certificate that is also a master's, or that the host had already taken on to a new slave ID.
func (m *Master) revokeGoneSlaves(ctx context.Context) error {
	view := m.fsm.view()
	if view == m.pki.swept {
		return nil
	}
	var gone []*registry.Item
	waiting := false
	for it := range view.Items().OfKind(slaveHolderKind) {
		switch slave, known := view.Slave(offer.SlaveID(it.Key)); {
		case !view.Gone(offer.SlaveID(it.Key)):
		case known && time.Since(slave.Since) < goneGrace:
			waiting = true
		default:
			gone = append(gone, it)
		}
	}
	for _, it := range gone {
		var h ca.Holder
		var used slaveHolder
		items.Get(view.Items(), slaveHolderKind, it.Key, &used)
		if items.Get(view.Items(), items.HolderKind, used.Holder, &h) != nil && !slices.Contains(h.Groups, access.GroupMaster) &&
			!hasSuccessor(view, offer.SlaveID(it.Key), h.ID) {
			if err := m.revokeSlave(ctx, h, offer.SlaveID(it.Key)); err != nil {
				return err
			}
		}
		if err := m.items.Change(ctx, items.Delete(it)); err != nil {
			return err
		}
	}
	if !waiting {
		m.pki.swept = view
	}
	return nil
}

// hasSuccessor reports whether an admitted slave had the same certificate before this one was
// marked gone. A later one does not count, or a restart would undo the removal.
func hasSuccessor(view *registry.View, gone offer.SlaveID, holder string) bool {
	record, known := view.Slave(gone)
	for it, other := range items.Decoded[slaveHolder](view.Items(), slaveHolderKind) {
		if other.Holder == holder && (!known || other.Since.Before(record.Since)) {
			if slave, ok := view.Slave(offer.SlaveID(it.Key)); ok && slave.State == registry.SlaveAdmitted {
				return true
			}
		}
	}
	return false
}
