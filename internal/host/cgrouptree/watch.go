package cgrouptree

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// lookEvery is how often the kernel's counter is read. It matters only where the kernel neither tells by itself nor ends the whole
// container.
const lookEvery = 5 * time.Second

// watchAfter spares short tasks the cost of a watch. The kernel counts its kills, so an earlier one
// is seen then, or when the container ends.
const watchAfter = 100 * time.Millisecond

// Watch implements isolation.Watcher: it finds out that a process of the container was killed because memory ran out.
func (i *Isolator) Watch(ctx context.Context, container string) (isolation.Limitation, error) {
	g := i.group(container)
	dir, h := g.dir(memory)
	if h == nil {
		<-ctx.Done()
		return isolation.Limitation{}, ctx.Err()
	}
	m := &memoryOf{dir: dir, version: h.version, shared: g.shared, borrows: g.borrows()}
	m.isEvicted = func() bool {
		_, evicted := i.evicted.Load(g.name)
		return evicted
	}
	if i.survivesOOM(g) {
		<-ctx.Done()
	} else if m.counts() {
		retry.Sleep(ctx, watchAfter)
	}
	for ctx.Err() == nil {
		if l, broken := m.ranOut(false); broken {
			return l, nil
		}
		m.await(ctx)
		// The kernel notifies every container below the limit that was reached, which may be that of
		// a group or of Root, before it has chosen one. Only its count says which.
		if !m.counts() {
			break
		}
		m.settle(ctx)
	}
	certain := ctx.Err() == nil
	if l, broken := m.ranOut(certain); broken {
		return l, nil
	}
	<-ctx.Done()
	return isolation.Limitation{}, ctx.Err()
}

// memoryOf is the memory of one container.
type memoryOf struct {
	dir     string
	version int
	shared  bool // the cgroup above holds it, with others
	borrows bool

	isEvicted func() bool // by the memoryGuard
}

// bounded is the cgroup whose bound holds the container.
func (m *memoryOf) bounded() string {
	if m.shared {
		return filepath.Dir(m.dir)
	}
	return m.dir
}

// await returns when ctx has ended or the memory of a container, or of those that it shares with, has run out.
func (m *memoryOf) await(ctx context.Context) {
	var told <-chan struct{}
	if m.version == 1 {
		var stop func()
		told, stop = notify(m.dir) // nil where the kernel does not tell
		defer stop()
		if _, broken := m.ranOut(false); broken {
			return
		}
	}
	t := time.NewTicker(lookEvery)
	defer t.Stop()
	for {
		select {
		case <-told:
			// The kernel also tells when the cgroup is removed.
			if _, err := os.Lstat(m.dir); err == nil {
				return
			}
			told = nil
		case <-t.C:
			if _, broken := m.ranOut(false); broken {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// settle waits a moment for the kernel to count whom it kills, which it says only later than that it will. What is counted later still, the next
// look finds.
func (m *memoryOf) settle(ctx context.Context) {
	for end := time.Now().Add(time.Second); time.Now().Before(end) && ctx.Err() == nil; {
		if _, broken := m.ranOut(false); broken {
			return
		}
		t := time.NewTimer(5 * time.Millisecond)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
		}
	}
}

// counts reports whether the kernel counts whom it has killed. Old ones of version 1 do not.
func (m *memoryOf) counts() bool {
	if m.version == 2 {
		return true
	}
	t, err := readTable(filepath.Join(m.dir, "memory.oom_control"))
	_, has := t["oom_kill"]
	return err != nil || has
}

// kills are how many processes of the container the kernel has killed for memory.
func (m *memoryOf) kills() (uint64, error) {
	t, err := readTable(filepath.Join(m.dir, map[int]string{1: "memory.oom_control", 2: "memory.events"}[m.version]))
	return t["oom_kill"], err
}

// ownBound reports whether it was the bound that holds the container that was reached.
func (m *memoryOf) ownBound() (bool, error) {
	if m.version == 1 {
		// Kernels of today do not count failures in memory.failcnt any more.
		failed, _ := readNumber(filepath.Join(m.bounded(), "memory.failcnt"))
		limit, peak := m.figures(m.bounded())
		return failed > 0 || peak >= limit-min(limit, mebi), nil
	}
	t, err := readTable(filepath.Join(m.bounded(), "memory.events"))
	return t["oom"] > 0, err
}

// ranOut reads whether memory has run out in a container. With certain, the kernel has told so already, though it may not have counted
// anything yet.
func (m *memoryOf) ranOut(certain bool) (isolation.Limitation, bool) {
	if m.borrows && m.isEvicted() {
		return eviction("the tasks that own the memory need it"), true
	}
	kills, err := m.kills()
	if err != nil || kills == 0 && !certain {
		return isolation.Limitation{}, false
	}
	own, err := m.ownBound()
	if err != nil {
		return isolation.Limitation{}, false
	}
	if m.borrows && (!own || m.mayBeFromAbove()) {
		return eviction("the kernel needed its memory for other tasks"), true
	}

	limit, peak := m.figures(m.bounded())
	if peak == 0 && own {
		peak = limit
	}
	what := "memory limit of " + amount(limit, m.version) + " exceeded"
	if m.shared {
		what = "memory limit of " + amount(limit, m.version) + ", which the group shares, exceeded"
	}
	if !own && !certain {
		what = "memory ran out on the machine, or above the container, whose limit is " + amount(limit, m.version)
	}

	// The current usage would say nothing: the kill has freed the memory by now.
	usage := ""
	if peak > 0 {
		usage = "maximum usage " + amount(peak, m.version) + ", "
	}
	if _, ownPeak := m.figures(m.dir); m.shared && ownPeak > 0 {
		usage += "this task's " + amount(ownPeak, m.version) + ", "
	}

	used := max(resource.Scalar(mul(peak/1024, 1000)/1024), 1) // a zero amount would name no resource
	exceeded, _ := resource.New(resource.NewScalar(resource.Mem, used))
	return isolation.Limitation{Reason: offer.ReasonContainerLimitationMemory, Resources: exceeded,
		Message: fmt.Sprintf("%s: %sprocesses killed by the kernel %d", what, usage, kills)}, true
}

// figures returns a cgroup's memory limit and its peak usage, which is zero on cgroup v2 before Linux 5.19.
func (m *memoryOf) figures(dir string) (limit, peak uint64) {
	name := memoryFiles[m.version]
	limit, _ = readNumber(filepath.Join(dir, name.limit))
	peak, _ = readNumber(filepath.Join(dir, name.peak))
	return limit, peak
}

// amount is bytes for people.
func amount(bytes uint64, version int) string {
	if isUnlimited(bytes, version) {
		return "none"
	}
	return fmt.Sprintf("%.1f MiB", float64(bytes)/mebi)
}
