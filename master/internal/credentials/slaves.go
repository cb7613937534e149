package credentials

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A slaveHolder says with which certificate a slave has registered, and since when. It is a stored
// format.
type slaveHolder struct {
	Holder string    `json:"holder"`
	Since  time.Time `json:"since"`
}

// NoteSlave remembers with which certificate a slave has registered. It does not wait for the log.
func (s *Service) NoteSlave(slave offer.SlaveID, holder string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slaves == nil {
		s.slaves = map[offer.SlaveID]slaveHolder{}
	}
	s.slaves[slave] = slaveHolder{holder, time.Now().UTC()}
}

func (s *Service) storeSlaveHolders(ctx context.Context) error {
	s.mu.Lock()
	table := s.env.Items.Current()
	maps.DeleteFunc(s.slaves, func(slave offer.SlaveID, seen slaveHolder) bool {
		var stored slaveHolder
		items.Get(table, slaveHolderKind, string(slave), &stored)
		return seen.Holder == "" || seen.Holder == stored.Holder
	})
	var changes []registry.ItemChange
	for slave, seen := range s.slaves {
		changes = append(changes, items.Put(slaveHolderKind, string(slave), registry.AnyVersion, seen))
	}
	s.mu.Unlock()
	return s.env.Items.ChangeInBatches(ctx, changes)
}

// revokeGoneSlaves revokes the certificates of slaves that were marked gone. It spares a
// certificate that is also a master's, or that the host had already taken on to a new slave ID.
func (s *Service) revokeGoneSlaves(ctx context.Context) error {
	view := s.env.Registry()
	if view == s.swept {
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
			if err := s.revokeSlave(ctx, h, offer.SlaveID(it.Key)); err != nil {
				return err
			}
		}
		if err := s.env.Items.Change(ctx, items.Delete(it)); err != nil {
			return err
		}
	}
	if !waiting {
		s.swept = view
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

// revokeSlave revokes the certificate of a gone slave. Pools may fill only half of the list, so that an
// operator can always revoke. Beyond that, their certificates are barred from renewal and run out.
func (s *Service) revokeSlave(ctx context.Context, h ca.Holder, slave offer.SlaveID) error {
	if state, _ := s.env.Identity.State(); strings.HasPrefix(h.Principal, poolPrincipal) && h.Lifetime <= poolCertLifetime &&
		len(state.Revoked) >= ca.MaxRevoked/2 {
		h.Ended = true
		return s.env.Items.Change(ctx, items.Put(items.HolderKind, h.ID, registry.AnyVersion, h))
	}
	return s.Revoke(ctx, h, "slave "+string(slave)+" was marked gone")
}
