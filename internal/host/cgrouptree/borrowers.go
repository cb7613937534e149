package cgrouptree

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/meros-project/meros/internal/base/procfs"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
)

// borrowerOOMScore makes the kernel count a process as if it used all memory beside its own. An owner
// without a score can never count for more.
const borrowerOOMScore = 1000

// borrowers is the cgroup in which all borrowed containers are nested. It is named like that of a group
// whose ID cannot occur.
func (i *Isolator) borrowers() group { return group{i: i, name: i.cfg.Slave + ".+~borrowers"} }

func (g group) borrows() bool { return g.pod == g.i.borrowers().name }

// keepsBorrowers reports whether a group is that of borrowers, and stays while it is empty. Without it,
// the page cache and the cpu time of ended borrowers would count as the owners'.
func (i *Isolator) keepsBorrowers(name string) bool {
	return i.lending.Load() && name == i.borrowers().name && i.rootOf(name) == i.cfg.Root
}

// setOOMScore has the kernel kill any borrower before an owner. The process may have ended.
func (i *Isolator) setOOMScore(g group, pid int) error {
	switch {
	case g.borrows():
		if err := writeOOMScore("/proc", pid, borrowerOOMScore); err != nil && isRunning(pid) {
			return fmt.Errorf("set the OOM score of a borrower: %w", err)
		}
	case i.lending.Load() && oomScoreOf("/proc", pid) > 0:
		if writeOOMScore("/proc", pid, 0) != nil && isRunning(pid) { // an owner starts all the same
			i.unprotected.Store(g.name, true)
		}
	}
	return nil
}

// oomScoreOf returns zero for a process that has ended.
func oomScoreOf(proc string, pid int) int {
	text, _ := procfs.ReadFile(filepath.Join(proc, strconv.Itoa(pid), "oom_score_adj"))
	score, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return score
}

func writeOOMScore(proc string, pid, score int) error {
	return os.WriteFile(filepath.Join(proc, strconv.Itoa(pid), "oom_score_adj"), []byte(strconv.Itoa(score)), 0)
}

// inheritBorrowerScore makes a command that is run in a borrower's container a borrower too.
func inheritBorrowerScore(proc string, pid, like int) {
	if oomScoreOf(proc, like) == borrowerOOMScore {
		_ = writeOOMScore(proc, pid, borrowerOOMScore) // it ends with the container in any case
	}
}

func isRunning(pid int) bool {
	id, err := proctree.Identify(pid)
	return err == nil && id.Alive()
}

// protectOwner lowers the scores of a container that began before the slave lent anything.
func (i *Isolator) protectOwner(g group) {
	if !i.lending.Load() || g.borrows() {
		return
	}
	pids, _ := g.processes() // one that has ended needs nothing
	for _, pid := range pids {
		_ = i.setOOMScore(g, pid) // it fails only for a borrower
	}
}

// eviction returns the limitation of a borrower that was killed for the memory of others.
func eviction(why string) isolation.Limitation {
	return isolation.Limitation{Reason: offer.ReasonContainerPreempted, Message: "evicted from borrowed room: " + why}
}

// mayBeFromAbove reports whether the memory of all borrowers, or of all tasks, may have run out. Version
// 1 does not say which limit made the kernel kill, and page cache fills any.
func (m *memoryOf) mayBeFromAbove() bool {
	if m.version != 1 {
		return false
	}
	borrowers := filepath.Dir(m.dir)
	for _, dir := range [...]string{borrowers, filepath.Dir(borrowers)} {
		if limit, peak := m.figures(dir); peak >= limit-min(limit, mebi) {
			return true
		}
	}
	return false
}
