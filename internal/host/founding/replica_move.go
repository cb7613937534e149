package founding

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/election"
	"github.com/meros-project/meros/election/raft"
	"github.com/meros-project/meros/internal/auth/ca"
	"github.com/meros-project/meros/offer"
)

// formerMasters returns the names that the replicas have given up.
func (c Settings) formerMasters() []string {
	return slices.DeleteFunc(slices.Clone(c.FormerMasters), func(name string) bool { return slices.Contains(c.Masters, name) })
}

// HasMoved reports whether a replica has had another host, whose name its slave keeps.
func (c Settings) HasMoved() bool {
	if len(c.FormerMasters) > 0 {
		return true
	}
	id, err := ca.Open(filepath.Join(c.raftDir(), credentialsDir), nil)
	return err == nil && c.hasFormerHost(ca.SubjectOf(id.Leaf()).Hosts)
}

// hasFormerHost reports whether a replica's certificate has a second host that TLSHosts does not explain.
func (c Settings) hasFormerHost(certified []string) bool {
	own, _, _ := net.SplitHostPort(c.Address)
	names := slices.DeleteFunc(slices.Clone(certified), func(host string) bool {
		same := func(other string) bool { return ca.SameHost(host, other) }
		return !same(own) && slices.ContainsFunc(c.TLSHosts, same)
	})
	return len(names) > 1
}

// followMove prepares a replica whose log or certificate has another name than it now runs under. Only
// Config.FormerMasters tells a renamed replica from a copy of its directory, which must not start.
func (s replicaStart) followMove(self election.Peer, id *ca.Identity) error {
	c := &s.cfg
	state, _ := id.State()
	host, _, _ := net.SplitHostPort(self.Address)
	certified := id.Leaf().VerifyHostname(host) == nil
	if certified && slices.Contains(state.Masters, self.Address) && len(c.FormerMasters) == 0 {
		return nil // most starts need not read the log twice
	}
	members, err := raft.StoredMembers(c.raftDir())
	i := slices.IndexFunc(members, func(p election.Peer) bool { return p.ID == self.ID })
	if i < 0 && certified {
		return nil // the elector reports a log that cannot be read
	}
	if err != nil && s.hasLog { // the advice below would destroy it
		return fmt.Errorf("read the members from the log: %w", err)
	}
	if i < 0 {
		return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("%s has credentials for %v, not for %s, and no log in which this replica is a member; "+
			"start it with an empty directory", c.raftDir(), ca.SubjectOf(id.Leaf()).Hosts, host))
	}
	recorded := members[i].Address
	knowsAMember := slices.ContainsFunc(members, func(p election.Peer) bool { return slices.Contains(c.Masters, p.Address) })
	// Raft would dial a member that neither list has, and from a copy that is the original.
	unlisted := func(p election.Peer) bool {
		return !slices.Contains(c.Masters, p.Address) && !slices.Contains(c.FormerMasters, p.Address)
	}
	switch {
	case recorded == self.Address:
	case len(members) == 1 && (certified || self.Address == c.Masters[0]): // a sole member moves itself
	case slices.Contains(c.formerMasters(), recorded):
		if slices.ContainsFunc(members, unlisted) {
			return c.renamedError(recorded, members)
		}
		if err := id.ForgetVote(); err != nil { // so that it asks the leader to record its address
			return err
		}
	case certified && knowsAMember: // an operator can record its new port with meros members --add
	default:
		return c.renamedError(recorded, members)
	}
	if err := id.CertifyHost(host); err != nil {
		return err
	}
	restoredElsewhere := len(members) == 1 && recorded == self.Address && !slices.Contains(state.Masters, self.Address)
	if restoredElsewhere { // meros ca recover would otherwise ask the original's masters
		return id.ReplaceMasters(c.Masters)
	}
	return nil
}

// ExplainRename returns the refusal of a replica that was renamed without FormerMasters, or nil. Its
// slave is checked first, and would advise a change that does not help.
func (c Settings) ExplainRename() error {
	if !c.isReplica() || len(c.FormerMasters) > 0 {
		return nil
	}
	self, _ := election.ReadIdentity(c.raftDir())
	members, _ := raft.StoredMembers(c.raftDir())
	for _, p := range members {
		if p.ID == self.Node && p.Address != c.Address && len(members) > 1 {
			return c.renamedError(p.Address, members)
		}
	}
	return nil
}

func (c Settings) renamedError(recorded string, members []election.Peer) error {
	dir, now := c.raftDir(), c.Address
	if slices.Contains(c.Masters, recorded) { // FormerMasters would not help, because that name is still in use
		return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("%s belongs to the replica %s, which is still listed, not to %s; nothing was changed. "+
			"Start %[2]s with this directory, and %[3]s with its own or an empty one", dir, recorded, now))
	}
	var names []string
	for _, p := range members {
		names = append(names, p.Address)
	}
	return offer.Refuse(offer.ReasonWrongCluster, fmt.Sprintf("%s belongs to the replica %s, not to %s; nothing was changed. "+
		"If the replicas were renamed, keep their directories and start each with --former-masters %s (Config.FormerMasters). "+
		"If this is a copy of a cluster that still runs, make it from a backup instead: see meros backup copy --help", dir, recorded, now, strings.Join(names, ",")))
}
