package cgrouptree

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync"
	"time"
)

// borrowerCPU sets the cpu time of the cgroup of borrowers. They run only when no owner wants to,
// except while one is being killed. A process needs cpu time to free its memory, and once it has
// begun to exit the kernel no longer chooses it for an OOM kill: it would choose an owner.
type borrowerCPU struct {
	mu sync.Mutex
	// dying has the borrowers that were killed and are not removed yet. The timer of one that has
	// used up its time is nil.
	dying map[string]*time.Timer
}

// dyingFor bounds how long a borrower that does not end lets the others compete with owners.
const dyingFor = 30 * time.Second

// setBorrowers gives the cgroup of borrowers the weight that is due.
func (i *Isolator) setBorrowers() error {
	b := &i.borrowerCPU
	b.mu.Lock()
	defer b.mu.Unlock()
	dir, h := i.borrowers().dir(cpu)
	if h == nil {
		return nil
	}
	idle := filepath.Join(dir, "cpu.idle")
	if b.anyDying() {
		_ = i.kernel.write(idle, "0") // if it stays idle, the kernel refuses the weight
		return i.setCPU(dir, h.version, limits{shares: sharesPerCPU, weight: weightPerCPU, quota: unlimited})
	}
	err := i.kernel.write(idle, "1")
	if errors.Is(err, fs.ErrNotExist) { // before Linux 5.15
		return i.setCPU(dir, h.version, limits{shares: leastShares, weight: leastWeight, quota: unlimited})
	}
	return err
}

// anyDying needs the lock.
func (b *borrowerCPU) anyDying() bool {
	for _, timer := range b.dying {
		if timer != nil {
			return true
		}
	}
	return false
}

// isDying reports whether a borrower is being killed, and whether it has used up its time for that.
func (b *borrowerCPU) isDying(g group) (dying, overdue bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	timer, dying := b.dying[g.name]
	return dying, dying && timer == nil
}

// hurry gives a borrower that is being killed the weight of one cpu, until it is removed. Its own
// weight leaves the other borrowers next to nothing of that. The kill goes on if the kernel refuses.
func (i *Isolator) hurry(g group) {
	dir, h := g.dir(cpu)
	if h == nil || !g.hasProcesses() {
		return
	}
	b := &i.borrowerCPU
	b.mu.Lock()
	if _, known := b.dying[g.name]; !known {
		if b.dying == nil {
			b.dying = map[string]*time.Timer{}
		}
		b.dying[g.name] = time.AfterFunc(dyingFor, func() { i.stopHurrying(g, false) })
	}
	b.mu.Unlock()
	_ = i.setCPU(dir, h.version, limits{shares: mostShares, weight: mostWeight, quota: unlimited})
	_ = i.setBorrowers()
}

// takeMemory kills a borrower's processes, and frees their memory for them. A higher weight is not
// enough: the scheduler may first let owners make up, for seconds, for what borrowers ran at the least one.
func (i *Isolator) takeMemory(g group, pids []int) {
	if dir, h := g.dir(memory); h != nil {
		i.strikeIn(dir)
	}
	for _, pid := range pids {
		releaseMemory(pid)
	}
}

// stopHurrying undoes hurry. A borrower that is not removed is remembered, so that repeated kills give
// it no more time.
func (i *Isolator) stopHurrying(g group, removed bool) {
	b := &i.borrowerCPU
	b.mu.Lock()
	timer := b.dying[g.name]
	if timer != nil {
		timer.Stop()
		b.dying[g.name] = nil
	}
	if removed {
		delete(b.dying, g.name)
	}
	b.mu.Unlock()
	if timer != nil {
		_ = i.setBorrowers() // the cgroup may have gone with its last member
	}
}

// hasProcesses counts those too that have begun to exit, which some kernels no longer list.
func (g group) hasProcesses() bool {
	if dir, h := g.dir(pids); h != nil {
		if n, err := readNumber(filepath.Join(dir, "pids.current")); err == nil {
			return n > 0
		}
	}
	listed, _ := g.processes() // a kill reports the error
	return len(listed) > 0
}
