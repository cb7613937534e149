package restore

import (
	"context"
	"slices"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer/access"
)

// A Cleanup is the leader's work after a restore. Its methods are called again and again.
type Cleanup struct {
	Items    items.Table
	Identity *ca.Identity
	Revoke   func(ctx context.Context, h ca.Holder, why string) error
}

// RevokeFormerMasters revokes the masters' certificates from before a restore, once the hold has
// ended. Until then the restore can be given up, and the former masters started again.
func (c Cleanup) RevokeFormerMasters(ctx context.Context) error {
	table := c.Items.Current()
	// The restored master may have been started with the credentials that it had before.
	if own, isFormer := table.Get(items.FormerMasterKind, ca.SubjectOf(c.Identity.Leaf()).ID); isFormer {
		return c.Items.Change(ctx, items.Delete(own))
	}
	if table.OnHold() {
		return nil
	}
	for it := range table.OfKind(items.FormerMasterKind) {
		state, _ := c.Identity.State()
		_, revoked := state.Revoked[it.Key]
		var h ca.Holder
		listed := items.Get(table, items.HolderKind, it.Key, &h) != nil
		if listed && !revoked && !hasRejoined(table, state, h) {
			if err := c.Revoke(ctx, h, "the cluster was restored and has resumed"); err != nil {
				return err
			}
		}
		if err := c.Items.Change(ctx, items.Delete(it)); err != nil {
			return err
		}
	}
	return nil
}

// hasRejoined reports whether a former master is a member again with the certificate that it kept.
func hasRejoined(table *registry.Items, state ca.State, former ca.Holder) bool {
	for _, h := range items.Decoded[ca.Holder](table, items.HolderKind) {
		_, isFormer := table.Get(items.FormerMasterKind, h.ID)
		_, revoked := state.Revoked[h.ID]
		isSuccessor := h.Address == former.Address && slices.Contains(h.Groups, access.GroupMaster)
		if isSuccessor && !isFormer && !revoked {
			return false
		}
	}
	return slices.Contains(state.Masters, former.Address)
}

// ForgetLaterSlaves deletes the items of laterSlaveKind once the hold has ended.
func (c Cleanup) ForgetLaterSlaves(ctx context.Context) error {
	table := c.Items.Current()
	if table.OnHold() {
		return nil
	}
	for it := range table.OfKind(laterSlaveKind) {
		if err := c.Items.Change(ctx, items.Delete(it)); err != nil {
			return err
		}
	}
	return nil
}
