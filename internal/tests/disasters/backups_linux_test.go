//go:build integration

package disasters

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
)

// A madeBackup was made by meros backup create, or by meros snapshot save.
type madeBackup struct {
	id       string // in the place
	snapshot string // the file, if it has no ID
	jobs     []string
	revoked  []string
}

// backups are what the operator has outside the cluster.
type backups struct {
	all                       []*madeBackup
	place, keyFile, publicKey string       // empty if the masters write no backups
	dir                       string       // has the objects of the place
	bucket                    *http.Server // nil if the place is that directory

	// For snapshots the manual asks for a copy of one master's pki, and a new one after each rotation.
	pki, pkiAddress string
	pkiPick         int
}

func (b *backups) masterFlags() []string {
	if b.place == "" {
		return nil
	}
	return []string{"--backup", b.place, "--backup-key", b.publicKey}
}

// chosen counts from the newest.
func (b *backups) chosen(pick int) *madeBackup {
	newestFirst := slices.Clone(b.all)
	slices.Reverse(newestFirst)
	return choose(newestFirst, pick)
}

func (w *world) newBackup() *madeBackup {
	b := &madeBackup{jobs: w.jobs.confirmedSoFar(), revoked: slices.Clone(w.revoked)}
	w.backups.all = append(w.backups.all, b)
	return b
}

func (w *world) createBackup(int) bool {
	b := w.newBackup()
	var created struct{ ID string }
	w.original.insist("backup", "create", "--json").decode(&created)
	b.id = created.ID
	w.original.must("backup", "verify", w.backups.place, b.id, "--key-file", w.backups.keyFile)
	return true
}

func (w *world) saveSnapshot(pick int) bool {
	b := w.newBackup()
	b.snapshot = w.newPath("snapshot")
	w.original.insist("snapshot", "save", b.snapshot)
	if w.backups.pki == "" {
		w.backups.pkiPick = pick
		w.copyCredentials()
	}
	return true
}

func (w *world) copyCredentials() {
	m := choose(w.original.masters, w.backups.pkiPick)
	w.backups.pki = w.newPath("pki")
	w.backups.pkiAddress = m.address
	w.copyDirectory(filepath.Join(m.dir, "pki"), w.backups.pki)
}

// keepCredentialsUsable takes a new copy of pki if no master has the address of the last one.
func (w *world) keepCredentialsUsable() {
	if w.backups.pki != "" && !slices.Contains(w.original.addresses(), w.backups.pkiAddress) {
		w.copyCredentials()
	}
}

// restore replaces all masters by those of a backup.
func (w *world) restore(pick int) bool {
	b := w.backups.chosen(pick)
	if b == nil {
		return false
	}
	w.restoreBackup(b, pick)
	return true
}

func (w *world) restoreBackup(b *madeBackup, pick int) {
	w.discardMasters(b)
	w.original.restoreAndStart(b, pick)
}

func (s *site) restoreAndStart(b *madeBackup, pick int) {
	first := choose(s.masters, pick)
	if b.id != "" {
		s.must(s.backupArguments("restore", b, first)...)
	} else {
		first = s.masters[slices.Index(s.addresses(), s.w.backups.pkiAddress)]
		s.restoreSnapshot(b, first)
	}
	s.startAround(first)
}

// discardMasters leaves nothing of the masters, and expects only what the backup has.
func (w *world) discardMasters(b *madeBackup) {
	s := w.original
	w.jobs.pause()
	for _, m := range s.masters {
		s.empty(m)
	}
	s.restored = true
	s.chooseZooKeeperPath()
	w.jobs.rollBack(b.jobs)
	if b.id == "" {
		w.revoked = slices.Clone(b.revoked)
		return
	}
	s.replacedMasters = true
	w.note("rm -r %s/*", s.files)
	check(os.RemoveAll(s.files))
	check(os.Mkdir(s.files, 0o700))
}

func (s *site) backupArguments(verb string, b *madeBackup, m *node) []string {
	place := &s.w.backups
	args := []string{"backup", verb, place.place, b.id, "--key-file", place.keyFile,
		"--work-dir", m.dir, "--advertise", m.address, "--files", s.files}
	return append(args, s.electionFlags()...)
}

func (s *site) restoreSnapshot(b *madeBackup, m *node) {
	if s.kind == zooKeeper {
		s.must("snapshot", "restore", b.snapshot, "--zk", s.zk)
		check(os.Mkdir(m.dir, 0o700))
	} else {
		s.must("snapshot", "restore", b.snapshot, "--work-dir", m.dir, "--advertise", m.address)
	}
	s.w.copyDirectory(s.w.backups.pki, filepath.Join(m.dir, "pki"))
}

// loseAllMasters restores the newest backup. If the masters write backups, a platform has first
// restarted them on empty directories, and the operator runs the command that they name.
func (w *world) loseAllMasters(int) bool {
	b := w.backups.chosen(0)
	s := w.original
	if b == nil || b.id == "" || s.kind != replicas {
		return w.restore(0)
	}
	w.discardMasters(b)
	for _, m := range s.masters {
		w.write(m.log, "")
		s.start(m)
	}
	var named []string
	var first *node
	w.await(func() *failure {
		for _, m := range s.masters {
			if _, err := os.Stat(filepath.Join(m.dir, "raft.db")); err == nil {
				fail(ruleFounded, "%s has begun a log", m.name)
			}
			if named = commandInLog(m, "backup", "restore"); named != nil {
				first = m
				return nil
			}
		}
		return unmet(ruleFounded, "no master names meros backup restore")
	})
	s.must(append(s.fillIn(named, map[string]string{"KEY": w.backups.keyFile}), b.id)...)
	s.logIn(first)
	return true
}

func (w *world) copyElsewhere(pick int) bool { return w.makeCopy(pick, false) }
func (w *world) copyBeside(pick int) bool    { return w.makeCopy(pick, true) }

// makeCopy starts a staging cluster from a backup, with its own addresses, secret and file store.
// It runs beside the original until the next copy replaces it.
func (w *world) makeCopy(pick int, onSameHosts bool) bool {
	b := w.backups.chosen(pick)
	if b == nil {
		return false
	}
	w.discardCopy()
	s := w.newSite(fmt.Sprint("copy", w.next()), w.original.kind)
	for _, twin := range w.original.masters {
		m := s.newNode("master")
		if onSameHosts {
			host, _, _ := net.SplitHostPort(twin.address)
			m.address = fmt.Sprintf("%s:%d", host, 6000+w.serial)
		}
		s.masters = append(s.masters, m)
	}
	first := s.masters[0]
	if b.id != "" {
		s.must(append(s.backupArguments("copy", b, first), "--secrets")...)
	} else {
		s.fromSnapshot = true
		s.restoreSnapshot(b, first)
	}
	w.jobs.copied(b.jobs)
	s.startWith(first)
	refused := s.fromSnapshot && s.refusesToStart(first)
	w.copy = s
	if refused {
		w.discardCopy()
		return true
	}
	s.gatherAround(first)
	s.addSlave()
	return true
}

// refusesToStart is for a copy of a snapshot. Nothing promises that it runs, only that it does no harm.
func (s *site) refusesToStart(m *node) bool {
	s.w.await(func() *failure {
		s.checkApart()
		if m.exited() {
			return nil
		}
		return s.allReady([]*node{m})
	})
	if m.exited() {
		s.w.note("  %s has exited: %s", m.name, m.lastLine())
	}
	return m.exited()
}

func (w *world) discardCopy() {
	if w.copy == nil {
		return
	}
	for _, n := range w.copy.nodes() {
		w.copy.discard(n)
	}
	w.copy = nil
}
