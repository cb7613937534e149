package cgrouptree

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"
)

// A Lender measures and limits the containers of an Isolator for a slave that lends. While it is open,
// it kills borrowers when memory is nearly full, and the kernel kills any borrower before an owner, which
// is a container that does not borrow. Watch reports both as preemption. While borrowers run, the kernel's
// limit of Config.Root is up to 128 MiB above Config.TotalMemory. Its methods must not be called
// concurrently.
type Lender struct {
	i *Isolator

	at       time.Time     // of the last measurement
	ownerCPU time.Duration // until then
}

// LentUse is what owners and borrowers use. Memory is in bytes, and leaves out inactive page cache.
type LentUse struct {
	// OwnerCPUs is the mean since the previous measurement; zero in the first.
	OwnerCPUs float64
	// OwnerMemory is all in Config.Root that is not this slave's borrowers'.
	OwnerMemory, BorrowerMemory uint64
	// PinnedMemory is the part of BorrowerMemory in memory file systems and shared memory.
	PinnedMemory uint64
	// TotalMemory is the limit of Config.Root.
	TotalMemory uint64
}

// NewLender makes the cgroup of borrowers. Call it before the isolator's Recover, and close the Lender.
func NewLender(i *Isolator) (*Lender, error) {
	if i.with(memory) == nil || i.with(cpu) == nil {
		return nil, errors.New("cgroup: lending needs the cpu and memory controllers")
	}
	l := &Lender{i: i}
	i.lending.Store(true)
	err := i.make(i.borrowers())
	if err == nil {
		err = i.setBorrowers()
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("cgroup: make the cgroup of borrowers: %w", err)
	}
	i.guard.Store(startMemoryGuard(i))
	return l, nil
}

// Close removes the cgroup of borrowers, unless some still run.
func (l *Lender) Close() {
	i := l.i
	i.guard.Swap(nil).stop()
	i.lending.Store(false)
	i.making.Lock()
	defer i.making.Unlock()
	for _, h := range i.hierarchies { // the kernel refuses while others are in them
		_ = i.kernel.rmdir(i.borrowers().in(h))
		_ = i.kernel.rmdir(filepath.Join(h.mount, i.cfg.Root))
	}
}

// Measure reads two cgroups: Config.Root and that of borrowers. After an error nothing can be lent safely.
func (l *Lender) Measure() (LentUse, error) {
	if err := l.checkOwners(); err != nil {
		return LentUse{}, err
	}
	dir, h := l.i.borrowers().dir(memory)
	// Borrowers are read twice, or what they free in between would count as the owners' peak.
	before, _, errBefore := workingSet(dir, h.version)
	all, _, errAll := workingSet(filepath.Dir(dir), h.version)
	after, pinned, errAfter := workingSet(dir, h.version)
	total, errTotal := readNumber(filepath.Join(filepath.Dir(dir), memoryFiles[h.version].limit))
	if err := errors.Join(errBefore, errAll, errAfter, errTotal); err != nil {
		return LentUse{}, fmt.Errorf("read the use of memory: %w", err)
	}
	if isUnlimited(total, h.version) {
		return LentUse{}, errors.New("the memory of all tasks together has no limit")
	}
	borrowed := min(max(before, after), all)
	return LentUse{OwnerCPUs: l.ownerCPUs(), OwnerMemory: all - borrowed, BorrowerMemory: borrowed, PinnedMemory: pinned,
		TotalMemory: l.i.guard.Load().withoutMargin(total)}, nil
}

// checkOwners returns why some owner is not measured or not protected.
func (l *Lender) checkOwners() error {
	l.i.mu.Lock()
	loose := len(l.i.loose)
	l.i.mu.Unlock()
	switch {
	case loose > 0 || !isEmpty(&l.i.former):
		return errors.New("tasks of an earlier run are outside its cgroup, until they end")
	case !isEmpty(&l.i.unprotected):
		return errors.New("it may not lower the OOM score of its tasks to 0")
	}
	return nil
}

func isEmpty(m *sync.Map) bool {
	for range m.Range {
		return false
	}
	return true
}

func workingSet(dir string, version int) (used, pinned uint64, err error) {
	if used, err = readNumber(filepath.Join(dir, memoryFiles[version].usage)); err != nil {
		return 0, 0, err
	}
	stat, err := readTable(filepath.Join(dir, "memory.stat"))
	prefix := ""
	if version == 1 {
		prefix = "total_"
	}
	return used - min(used, stat[prefix+"inactive_file"]), stat[prefix+"shmem"], err
}

func (l *Lender) ownerCPUs() (cpus float64) {
	i := l.i
	before := i.cpuTime(i.borrowers())
	all := i.cpuTime(group{i: i}) // Root
	now := time.Now()
	used := all - (before+i.cpuTime(i.borrowers()))/2
	if !l.at.IsZero() && now.After(l.at) {
		cpus = max(used-l.ownerCPU, 0).Seconds() / now.Sub(l.at).Seconds()
	}
	l.at = now
	l.ownerCPU = used
	return cpus
}

// Limit sets the bytes that all borrowers together may use. It never takes what they use already, so call
// it again as their use falls.
func (l *Lender) Limit(bytes uint64) error {
	dir, h := l.i.borrowers().dir(memory)
	file := filepath.Join(dir, memoryFiles[h.version].limit)
	now, err := readNumber(file)
	if err != nil {
		return err
	}
	want := max(bytes, leastMemory)
	if want < now {
		used, _, err := workingSet(dir, h.version)
		if err != nil {
			return err
		}
		want = min(now, max(want, used+used/8))
	}
	if want/mebi == now/mebi {
		return nil
	}
	return l.i.kernel.write(file, number((want+mebi-1)/mebi*mebi))
}
