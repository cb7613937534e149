package restore

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/internal/proto/wire"
	"github.com/meros-project/meros/internal/storage/backups"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// credentialKinds are the items that a restore takes from the newest backup, so that it undoes no
// revocation of a certificate, a token or a replica.
var credentialKinds = []string{items.HolderKind, items.TokenKind, items.BarredKind}

// A savedAuthority is what one backup knows about credentials and slaves.
type savedAuthority struct {
	backup *backups.Backup
	state  ca.State         // zero without the built-in CA
	items  []*registry.Item // of credentialKinds
	slaves []laterSlave     // those that the restored backup lacks
}

func newSavedAuthority(b *backups.Backup, records []*registry.Item) (savedAuthority, error) {
	a := savedAuthority{backup: b, items: records}
	if len(b.Head.Authority) == 0 {
		return a, nil
	}
	if err := json.Unmarshal(b.Head.Authority, &a.state); err != nil {
		return a, fmt.Errorf("backup %s: read the CA: %w", b.ID, err)
	}
	return a, nil
}

// newestAuthority returns the credentials of the cluster's newest backup that can be read. Saved has
// the items of the backup that is restored. A copy reads no other.
func (r *restoration) newestAuthority(ctx context.Context, saved *registry.Items) (savedAuthority, error) {
	var newer, parallel []backups.Info
	if !r.target.Copy {
		newer, parallel = successorsOf(r.backup.Info, r.listing.Backups)
	}
	for _, info := range parallel {
		r.warn("backup %s is of a cluster that ran beside this one, after a restore; "+
			"its tokens, certificates and revocations are ignored, so repeat those that you need", info.ID)
	}
	for _, info := range slices.Backward(newer) {
		authority, err := r.readAuthority(ctx, info)
		if err == nil || ctx.Err() != nil {
			return authority, err
		}
		r.warn("cannot read the newer backup %s; repeat the revocations that only it had: %v", info.ID, err)
	}
	var records []*registry.Item
	for _, kind := range credentialKinds {
		records = slices.AppendSeq(records, saved.OfKind(kind))
	}
	return newSavedAuthority(r.backup, records)
}

// readAuthority streams a backup's registry, because a second one may not fit in memory.
func (r *restoration) readAuthority(ctx context.Context, info backups.Info) (savedAuthority, error) {
	b, err := backups.Open(ctx, r.opts.From, info, r.opts.Key)
	if err != nil {
		return savedAuthority{}, err
	}
	content, err := b.State(ctx)
	if err != nil {
		return savedAuthority{}, err
	}
	defer content.Close()
	var records []*registry.Item
	var slaves []laterSlave
	restored := r.state.View()
	for record, err := range wire.ReadSnapshot(bufio.NewReader(content)) {
		if err != nil {
			return savedAuthority{}, err
		}
		switch record := record.(type) {
		case *registry.Item:
			if slices.Contains(credentialKinds, record.Kind) {
				records = append(records, record)
			}
		case *registry.SlaveRecord:
			if record.State != registry.SlaveGone && !knowsSlave(restored, record.Slave.ID) {
				slaves = append(slaves, laterSlave{ID: record.Slave.ID, Hostname: record.Slave.Hostname})
			}
		case *registry.Trailer:
			authority, err := newSavedAuthority(b, records)
			authority.slaves = slaves
			return authority, err
		}
	}
	return savedAuthority{}, registry.ErrTorn
}

// masters returns the records of masters' certificates.
func (a savedAuthority) masters() (holders []ca.Holder) {
	for _, it := range a.items {
		var h ca.Holder
		if it.Kind == items.HolderKind && json.Unmarshal(it.Value, &h) == nil && slices.Contains(h.Groups, access.GroupMaster) {
			holders = append(holders, h)
		}
	}
	return holders
}

// certify gives the new master its credentials, and puts the authority into the state. A copy gets a
// new authority, and so do replicas whose backup has none.
func (r *restoration) certify(saved savedAuthority) (err error) {
	var state ca.State
	var changes []registry.ItemChange
	if !r.target.Copy {
		state = saved.state
		changes = r.credentialChanges(saved)
	}
	if len(saved.state.Roots) == 0 && r.target.ReplicaID == "" {
		return r.state.PutItems(changes...)
	}
	if r.opts.CredentialsDir == "" {
		return invalidRestore("RestoreOptions.CredentialsDir: is required, because the cluster has the built-in CA")
	}
	if ca.InUse(r.opts.CredentialsDir) {
		return invalidRestore("%s has a former master's credentials; move that directory aside: the restored master gets new ones", r.opts.CredentialsDir)
	}
	if r.credentials, err = ca.Recertify(state, saved.backup.Head.Seal, r.subject(saved), r.env.Advertise); err != nil {
		return invalidRestore("certify the master at %s: %v", r.env.Advertise, err)
	}
	own := r.credentials.Holder
	changes = append(changes, items.Put(items.AuthorityKind, "", registry.AnyVersion, r.credentials.State), items.Put(items.HolderKind, own.ID, registry.AnyVersion, own))
	_, hasPolicy := r.state.Items().Get(items.PolicyKind, items.PolicyKey)
	if _, hadAuthority := r.state.Items().Get(items.AuthorityKind, ""); !hasPolicy && !hadAuthority {
		changes = append(changes, r.env.InitialPolicy...)
	}
	return r.state.PutItems(changes...)
}

// credentialChanges replace the state's records of credentials with those of saved, and list the
// former masters.
func (r *restoration) credentialChanges(saved savedAuthority) (changes []registry.ItemChange) {
	for _, kind := range credentialKinds {
		for it := range r.state.Items().OfKind(kind) {
			changes = append(changes, items.Delete(it))
		}
	}
	for _, it := range saved.items {
		barsNewMaster := it.Kind == items.BarredKind && it.Key == r.env.Advertise
		if !barsNewMaster {
			changes = append(changes, registry.ItemChange{Kind: it.Kind, Key: it.Key, Value: it.Value})
		}
	}
	for _, h := range saved.masters() {
		changes = append(changes, items.Put(items.FormerMasterKind, h.ID, registry.AnyVersion, time.Now().UTC()))
	}
	return changes
}

// subject returns the new master's subject. It has the former masters' principal, which the policy
// and their frameworks name.
func (r *restoration) subject(saved savedAuthority) ca.Subject {
	subject := ca.ReplicaSubject(election.Peer{ID: r.target.ReplicaID, Address: r.env.Advertise})
	var former ca.Holder
	if holders := saved.masters(); len(holders) > 0 {
		former = slices.MaxFunc(holders, func(a, b ca.Holder) int {
			return cmp.Or(cmp.Compare(len(a.Groups), len(b.Groups)), a.Expires.Compare(b.Expires))
		})
		subject.Principal, subject.Lifetime = former.Principal, former.Lifetime
	}
	if r.target.ReplicaID == "" {
		subject.ID = ""
		if former.Groups != nil {
			subject.Groups = former.Groups
		}
	}
	host, _, _ := net.SplitHostPort(r.env.Advertise)
	subject.Hosts = ca.Union([]string{host}, r.opts.Hosts)
	return subject
}
