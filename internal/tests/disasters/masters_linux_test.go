//go:build integration

package disasters

import (
	"os"
	"slices"
)

const minMasters, maxMasters = 2, 4

// lose deletes any set of directories. The pick has a bit for each master, and then for each slave.
func (w *world) lose(pick int) bool {
	var masters, slaves []*node
	for i, n := range slices.Concat(w.original.masters, w.original.slaves) {
		switch {
		case pick&(1<<i) == 0:
		case n.command == "master":
			masters = append(masters, n)
		default:
			slaves = append(slaves, n)
		}
	}
	return w.loseDirectories(masters, slaves)
}

func (w *world) loseMaster(pick int) bool {
	return w.loseDirectories([]*node{choose(w.original.masters, pick)}, nil)
}

func (w *world) loseSlave(pick int) bool {
	return w.loseDirectories(nil, []*node{choose(w.original.slaves, pick)})
}

func (w *world) loseDirectories(masters, slaves []*node) bool {
	s := w.original
	if len(masters) == len(s.masters) && len(w.backups.all) == 0 {
		masters = masters[1:] // nothing could bring the cluster back
	}
	for _, n := range slaves {
		w.loseSlaveDirectory(n)
	}
	survivors := filter(s.masters, func(m *node) bool { return !slices.Contains(masters, m) })
	keepsQuorum := s.kind == zooKeeper || len(survivors) > len(masters)
	switch {
	case len(masters) == 0:
	case len(survivors) == 0:
		w.loseAllMasters(0)
	case keepsQuorum:
		s.rejoin(masters)
	default:
		s.recoverQuorum(survivors[0])
	}
	for _, n := range slaves {
		s.join(n)
	}
	return len(masters)+len(slaves) > 0
}

func (s *site) rejoin(masters []*node) {
	for _, m := range masters {
		s.empty(m)
	}
	for _, m := range masters {
		s.join(m)
	}
	s.awaitReady(s.masters...)
}

func (s *site) recoverQuorum(survivor *node) {
	s.w.jobs.pause()
	for _, m := range s.masters {
		if m != survivor {
			s.empty(m)
		}
	}
	s.stop(survivor)
	s.w.jobs.forgetLatest() // only the lost masters may have had them
	s.must("recover-quorum", "--work-dir", survivor.dir)
	s.startAround(survivor)
}

// rollOut restarts the running replicas one at a time, with the present list and secret.
func (s *site) rollOut(masters []*node) {
	if s.kind != replicas {
		return
	}
	for _, m := range masters {
		s.restart(m)
	}
}

func (w *world) addMaster(int) bool {
	s := w.original
	if len(s.masters) >= maxMasters {
		return false
	}
	others := s.masters
	m := s.newNode("master")
	s.masters = append(slices.Clone(others), m)
	s.rollOut(others)
	s.join(m)
	s.awaitReady(m)
	return true
}

func (w *world) removeMaster(pick int) bool {
	s := w.original
	if len(s.masters) <= minMasters {
		return false
	}
	m := choose(s.masters, pick)
	s.masters = filter(s.masters, func(other *node) bool { return other != m })
	if s.kind == zooKeeper { // a master leaves by stopping, and nothing else revokes its certificate
		s.discard(m)
		s.revokeAt(m.address)
	} else {
		w.await(func() *failure { return s.removeMember(m.address) })
		s.discard(m)
	}
	s.formerAddresses = append(s.formerAddresses, m.address)
	s.rollOut(s.masters)
	return true
}

// removeMember also succeeds if an attempt whose answer was lost has removed the master.
func (s *site) removeMember(address string) *failure {
	a := s.try("members", "--remove", address)
	if a.ok() {
		return nil
	}
	members, f := s.members()
	if f != nil || slices.ContainsFunc(members, func(m member) bool { return m.Address == address }) {
		return unmet(ruleStep, "meros members --remove: %v", a)
	}
	return nil
}

// replaceMaster lets the new master join before it removes the old one, if there is room.
func (w *world) replaceMaster(pick int) bool {
	pick %= len(w.original.masters)
	if w.addMaster(0) {
		w.settle()
		return w.removeMaster(pick)
	}
	w.removeMaster(pick)
	w.settle()
	return w.addMaster(0)
}

// renameMaster gives a master another address. It keeps its directory.
func (w *world) renameMaster(pick int) bool {
	s := w.original
	if s.kind == joined && len(s.masters) == minMasters { // the other alone is no majority
		return false
	}
	m := choose(s.masters, pick)
	former := m.address
	s.stop(m)
	s.rename(m)
	switch s.kind {
	case replicas:
		s.restartTogether()
	case joined:
		s.insist("members", "--add", m.address, "--id", m.id)
		s.start(m)
	case zooKeeper:
		s.start(m)
		s.awaitReady(m)
		s.revokeAt(former)
	}
	s.awaitReady(s.masters...)
	return true
}

func (s *site) rename(m *node) {
	s.formerAddresses = append(s.formerAddresses, m.address)
	m.address = s.w.newAddress("master")
}

func (s *site) restartTogether() {
	for _, m := range s.masters {
		s.stop(m)
	}
	for _, m := range s.masters {
		s.start(m)
	}
}

// renameAll moves the cluster to other names. Replicas change them all at once, as a platform
// makes them. Other masters move one at a time, as the manual says.
func (w *world) renameAll(int) bool {
	s := w.original
	if s.kind != replicas {
		for i := range s.masters {
			w.renameMaster(i)
			w.settle()
		}
		return true
	}
	w.jobs.pause()
	for _, m := range s.masters {
		s.rename(m)
	}
	s.restartTogether()
	s.awaitReady(s.masters...)
	s.logIn(s.masters[0])
	for _, n := range filter(s.clients(), (*node).running) {
		s.startAgain(n)
	}
	return true
}

// rotateSecret rolls twice, first with both secrets.
func (w *world) rotateSecret(int) bool {
	s := w.original
	if s.kind != replicas {
		return false
	}
	old, err := os.ReadFile(s.secretFile)
	check(err)
	secret := newSecret()
	for _, content := range []string{string(old) + secret, secret} {
		w.note("change %s", s.secretFile)
		w.write(s.secretFile, content)
		s.rollOut(s.masters)
	}
	return true
}

// discard ends a node for good.
func (s *site) discard(n *node) {
	s.empty(n)
	n.discarded = true
}
