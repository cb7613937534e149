package credentials

import (
	"context"
	"maps"
	"time"

	"github.com/meros-project/meros/internal/core/registry"
	"github.com/meros-project/meros/master/internal/items"
	"github.com/meros-project/meros/offer"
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
	noted := maps.Clone(s.slaves)
	s.mu.Unlock()
	var changes []registry.ItemChange
	for slave, seen := range noted {
		var stored slaveHolder
		items.Get(s.env.Items.Current(), slaveHolderKind, string(slave), &stored)
		if seen.Holder != "" && seen.Holder != stored.Holder {
			changes = append(changes, items.Put(slaveHolderKind, string(slave), registry.AnyVersion, seen))
		}
	}
	if err := s.env.Items.ChangeInBatches(ctx, changes); err != nil {
		return err
	}
	// Forget them now: the record of a gone slave is about to be deleted, and must not be stored again.
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.slaves, func(slave offer.SlaveID, seen slaveHolder) bool { return seen == noted[slave] })
	return nil
}

// departedSlaves returns a slave's ID for each holder whose slaves have all left or were pruned. A
// holder that is connected has not departed: it may run a framework, or be about to register.
func (s *Service) departedSlaves(view *registry.View) map[string]string {
	departed, present := map[string]string{}, s.env.Identity.ConnectedHolders()
	for it, used := range items.Decoded[slaveHolder](view.Items(), slaveHolderKind) {
		if _, known := view.Slave(offer.SlaveID(it.Key)); known {
			present[used.Holder] = true
		} else {
			departed[used.Holder] = it.Key
		}
	}
	maps.DeleteFunc(departed, func(holder, _ string) bool { return present[holder] })
	return departed
}
