package raft

import (
	"fmt"

	hraft "github.com/hashicorp/raft"
)

// moveSoleMember commits this master's present address if it is the only member, and has another
// one on record. With more members the leader does that, in Add, which first checks that the
// directory was not copied.
func (e *Elector) moveSoleMember(r *hraft.Raft) error {
	servers := latestServers(r)
	if len(servers) != 1 {
		return nil
	}
	self, address := servers[0], hraft.ServerAddress(e.env.Advertise)
	if string(self.ID) != e.nodeID || self.Address == address {
		return nil
	}
	if err := r.AddVoter(self.ID, address, 0, 0).Error(); err != nil {
		return fmt.Errorf("change the address from %s to %s: %w", self.Address, address, err)
	}
	e.log.Info("changed the address of the cluster's only master", "from", self.Address, "to", address)
	return nil
}
