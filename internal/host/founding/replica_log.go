package founding

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer"
)

// checkLog refuses a log that a replica cannot start with. It writes nothing.
func (s replicaStart) checkLog() error {
	c := &s.cfg
	if !s.hasLog {
		return nil
	}
	self, err := election.ReadIdentity(c.raftDir())
	if err != nil { // a new ID would hide the damage
		return fmt.Errorf("%w: %w", election.ErrDamaged, err)
	}
	if c.Credentials != nil {
		return s.checkNotCopied(self.Node, ca.Of(c.Credentials.TLS()))
	}
	dir := filepath.Join(c.raftDir(), credentialsDir)
	if !ca.Exists(dir) {
		return s.checkMayCreateAuthority(self.Node, dir)
	}
	id, err := ca.Open(dir, nil)
	if err != nil {
		return err
	}
	return s.checkNotCopied(self.Node, id)
}

// checkNotCopied lets only the first name move a sole member to its own address. Copies of one
// directory would otherwise each lead a cluster, with certificates that every worker trusts.
func (s replicaStart) checkNotCopied(node string, id *ca.Identity) error {
	state, _ := id.State()
	if s.group.Self == s.group.Names[0] || len(state.Masters) != 1 { // most starts need not read the log twice
		return nil
	}
	dir := s.cfg.raftDir()
	members, _ := raft.StoredMembers(dir) // the elector reports a log that cannot be read
	if !isSoleMember(members, node) || members[0].Address == s.group.Self {
		return nil
	}
	return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("%s belongs to the sole master at %s; if it is a copy, start with an empty directory; "+
		"if that master has moved here, list %s first", dir, members[0].Address, s.group.Self))
}

// checkMayCreateAuthority accepts a log without credentials only from a cluster of one that never had any.
func (s replicaStart) checkMayCreateAuthority(node, credentials string) error {
	c := &s.cfg
	members, err := raft.StoredMembers(c.raftDir())
	if err != nil {
		return err
	}
	if !isSoleMember(members, node) { // the others' logs may have committed entries that this one lacks
		return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("%s has the log of a cluster with other masters, but no credentials in %s. "+
			"If that cluster does not use the built-in authority, run it as before and remove all masters but the first; only then empty their directories. "+
			"If only this master has lost its credentials, start it with an empty directory", c.raftDir(), credentials))
	}
	restored := filepath.Join(c.raftDir(), securedFile) // by raft.Seed, which does not know Config.Dir
	for _, marker := range []string{c.SecuredPath(), restored} {
		if _, err := os.Stat(marker); err == nil {
			return offer.Refuse(offer.ReasonForbidden, fmt.Sprintf("this cluster has had credentials; pass them in Config.Credentials or put them back in %s. "+
				"To create a new authority, which locks out its workers and loses its stored secrets, delete %s", credentials, marker))
		}
	}
	if s.group.Self != s.group.Names[0] {
		return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("%s has a log but no credentials, which only the first of the masters may have; "+
			"list %s first to keep its data, or start it with an empty directory", c.raftDir(), s.group.Self))
	}
	return nil
}

func isSoleMember(members []election.Peer, node string) bool {
	return len(members) == 1 && members[0].ID == node
}
