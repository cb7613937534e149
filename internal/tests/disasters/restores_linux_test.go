//go:build integration

package disasters

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/meros-project/meros/internal/testutil/proc"
	"github.com/meros-project/meros/internal/testutil/zkserver"
)

// killRestoredLeader waits until the nodes have found the restored masters, and makes them find another.
func (s *site) killRestoredLeader() {
	advisor := newFollower(s)
	var leader *node
	s.w.await(func() *failure {
		var state status
		f := s.checkNodes(&state)
		advisor.follow(state.Problems, false)
		leader = choose(filter(s.masters, func(m *node) bool { return m.address == state.Leader }), 0)
		if f == nil && leader == nil {
			return unmet(ruleMasters, "%s has the leader %q", s.name, state.Leader)
		}
		return f
	})
	s.stop(leader)
	s.start(leader)
	s.restored = false
}

// abandonRestore goes back to an old backup, thinks better of it while on hold, and restores again.
func (w *world) abandonRestore(pick int) bool {
	old, s := w.backups.chosen(pick), w.original
	if old == nil || old.id == "" {
		return false
	}
	w.submit(fmt.Sprint("original-late", w.next()), "--", "true")
	w.createBackup(0)
	w.restoreBackup(old, pick)
	s.insist("backup", "create")
	w.requireNoGuess()
	return w.restore(0)
}

// requireNoGuess expects a restore without an ID to ask for one.
func (w *world) requireNoGuess() {
	a := w.original.try("backup", "restore", w.backups.place, "--key-file", w.backups.keyFile,
		"--work-dir", w.newPath("guess"), "--advertise", w.original.masters[0].address)
	if a.ok() || !strings.Contains(a.errors, "Put the ID that you want") {
		fail(ruleGuessed, "%v", a)
	}
}

// startTwin runs staging from production's manifest, in a namespace in which the same names are
// other hosts. It has a secret of its own, or with the pick 1 production's.
func (w *world) startTwin(pick int) bool {
	if w.original.kind != replicas || w.backups.place == "" || w.twinSpace != "" {
		return false
	}
	w.createBackup(0)
	check(w.network.Add("twin", "10.0.0.3"))
	w.twinSpace = w.network.Node("twin")
	check(w.twinSpace.IP("address add " + hostAddresses + " dev lo"))
	twin := w.newSite("twin", replicas)
	twin.isTwin = true
	sameSecret := pick%2 == 1
	if sameSecret {
		twin.secretFile = w.original.secretFile
	}
	for _, address := range w.original.addresses() {
		m := twin.newNode("master")
		m.address = address
		twin.masters = append(twin.masters, m)
	}
	twin.startWith(twin.masters[0])
	if sameSecret {
		w.awaitProblem("backup-rival-series")
	} else {
		w.await(twin.checkRefusesBackup)
	}
	for _, m := range twin.masters {
		twin.discard(m)
		m.address = "" // it is the original's
	}
	w.createBackup(0)
	if sameSecret {
		w.requireNoGuess()
	}
	return true
}

func (s *site) checkRefusesBackup() *failure {
	for _, m := range s.masters {
		if _, err := os.Stat(filepath.Join(m.dir, "raft.db")); err == nil {
			fail(ruleCrossed, "%s has begun a log with the original's place", m.name)
		}
	}
	if !slices.ContainsFunc(s.masters, func(m *node) bool { return strings.Contains(proc.Tail(m.log, 1<<16), "another secret") }) {
		return unmet(ruleFounded, "no master of %s says why it waits", s.name)
	}
	return nil
}

// rebuildZooKeeper loses the ensemble's data with the masters, under a slave that watches it.
func (w *world) rebuildZooKeeper(pick int) bool {
	b, s := w.backups.chosen(pick), w.original
	if b == nil || s.kind != zooKeeper {
		return false
	}
	w.discardCopy()
	watcher := choose(filter(s.slaves, (*node).running), pick)
	watcher.watchesZooKeeper = true
	s.startAgain(watcher)
	w.settle()

	path := s.zk
	w.discardMasters(b)
	s.zk = path
	w.note("rebuild ZooKeeper")
	check(zkserver.Rebuild(w.zooKeeper))
	s.restoreAndStart(b, pick)
	w.settle()

	watcher.watchesZooKeeper = false // later restores take another path
	s.startAgain(watcher)
	return true
}

// copyToCustomElector makes a copy whose only master is a Go program with an elector of its own.
// That elector's log is in memory, so the program takes the backup each time that it starts.
func (w *world) copyToCustomElector(pick int) bool {
	b := w.backups.chosen(pick)
	if b == nil || b.id == "" || !w.backups.inDirectory() {
		return false
	}
	w.discardCopy()
	s := w.newSite(fmt.Sprint("copy", w.next()), custom)
	s.backupID = b.id
	s.masters = []*node{s.newNode("master")}
	w.jobs.copied(b.jobs)
	w.copy = s
	s.startAround(s.masters[0])
	s.addSlave()
	return true
}
