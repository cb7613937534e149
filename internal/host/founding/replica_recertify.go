package founding

import (
	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/auth/ca"
)

// A snapshot may be restored beside the credentials of a replica that was replaced before the save.
// The registry then revokes the only master's certificate. That cannot happen otherwise, because a
// sole member is never removed, so the master certifies itself anew at its next start.

// recertifyIfRevoked does so for the credentials in dir.
func (s replicaStart) recertifyIfRevoked(self election.Peer, dir string) error {
	id, err := ca.Open(dir, nil)
	if err != nil || !id.Revoked(id.Leaf()) {
		return err
	}
	members, _ := raft.StoredMembers(s.cfg.raftDir()) // the elector reports a log that cannot be read
	if !isSoleMember(members, self.ID) {
		return nil
	}
	state, _ := id.State()
	subject := ca.SubjectOf(id.Leaf())
	subject.ID = ""
	fresh, err := ca.Recertify(state, id.Seal(), subject, self.Address)
	if err != nil {
		return err
	}
	s.cfg.Logger.Warn("replacing the revoked certificate of the restored master", "certificate", fresh.Holder.ID)
	return fresh.Write(dir)
}
