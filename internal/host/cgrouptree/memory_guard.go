package cgrouptree

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	// guardPercent is how full the memory of all tasks may be before the guard kills borrowers. It is
	// above the slave's own mark, which deals with slow growth.
	guardPercent = 97
	// maxMargin is half of the least memory that a slave keeps from its tasks by default.
	maxMargin = 128 * mebi

	// fastestFill is the bytes per second that tasks are assumed to allocate at most.
	fastestFill = 8 << 30

	minGuardPause, maxGuardPause = 2 * time.Millisecond, time.Second
)

// A memoryGuard kills borrowers before Root runs out of memory.
//
// OOM scores alone do not protect owners. The kernel stops waiting for a victim when its pages are
// unmapped, which is before they are freed. If a borrower is preempted in between, memory is still
// short, and the next victim is an owner.
//
// While there are borrowers, the guard therefore has the kernel report when Root passes a mark, and
// raises Root's limit by a margin, in which owners can grow until the killed borrowers are gone. With
// version 2 the mark is memory.high, so the kernel also slows down allocations above it.
type memoryGuard struct {
	i       *Isolator
	root    string // its directory
	version int

	total, mark, margin uint64 // bytes; total is Root's limit without the margin
	armed               bool   // the margin and memory.high may be set

	changed chan struct{} // a borrower has come or gone
	cancel  context.CancelFunc
	wg      sync.WaitGroup
}

// startMemoryGuard returns nil if Root has no limit.
func startMemoryGuard(i *Isolator) *memoryGuard {
	dir, h := i.borrowers().dir(memory)
	root := filepath.Dir(dir)
	total, err := readNumber(filepath.Join(root, memoryFiles[h.version].limit))
	if err != nil || isUnlimited(total, h.version) {
		return nil // Lender.Measure reports it
	}
	ctx, cancel := context.WithCancel(context.Background())
	g := &memoryGuard{i: i, root: root, version: h.version, total: total,
		mark:    total / 100 * guardPercent,
		margin:  marginOf(root, total),
		armed:   true, // by an earlier run
		changed: make(chan struct{}, 1), cancel: cancel}
	events, stop := notifyOfPressure(root, h.version, g.mark)
	g.wg.Go(func() {
		defer stop()
		g.run(ctx, events)
	})
	return g
}

// marginOf leaves half of the room in an enclosing cgroup to the slave. Borrowers have at most half of total.
func marginOf(root string, total uint64) uint64 {
	margin := min(total/2, maxMargin)
	if enclosing := capacityOf(map[string]string{memory: filepath.Dir(root)}).Memory; enclosing > 0 {
		margin = min(margin, (enclosing-min(total, enclosing))/2)
	}
	return margin / mebi * mebi
}

// stop leaves the borrowers that still run to the kernel.
func (g *memoryGuard) stop() {
	if g != nil {
		g.cancel()
		g.wg.Wait()
		g.disarm()
	}
}

// borrowersChanged does not block.
func (g *memoryGuard) borrowersChanged() {
	if g == nil {
		return
	}
	select {
	case g.changed <- struct{}{}:
	default:
	}
}

// withoutMargin returns the configured limit of Root, given the one that the kernel has.
func (g *memoryGuard) withoutMargin(limit uint64) uint64 {
	if g != nil && limit == g.total+g.margin {
		return g.total
	}
	return limit
}

// run polls if events is nil.
func (g *memoryGuard) run(ctx context.Context, events <-chan struct{}) {
	for ctx.Err() == nil {
		borrowers := g.borrowers()
		if len(borrowers) == 0 {
			g.disarm()
			var retry <-chan time.Time
			if g.armed {
				retry = time.After(maxGuardPause)
			}
			g.await(ctx, nil, retry)
			continue
		}
		g.arm()
		headroom := g.evictExcess(ctx, borrowers)
		// Page cache that fills Root causes events all the time.
		untilFull := time.Duration(headroom/mebi) * time.Second / (fastestFill / mebi)
		changed := g.await(ctx, nil, time.After(min(max(untilFull, minGuardPause), maxGuardPause)))
		// Above the mark there may be no further event.
		if !changed && headroom > 0 && events != nil {
			g.await(ctx, events, time.After(maxGuardPause))
		}
	}
}

// await reports whether it was ended by a change of the borrowers.
func (g *memoryGuard) await(ctx context.Context, events <-chan struct{}, timeout <-chan time.Time) (changed bool) {
	select {
	case <-g.changed:
		return true
	case <-events:
	case <-timeout:
	case <-ctx.Done():
	}
	return false
}

// borrowers leaves out those that were killed long ago and do not end.
func (g *memoryGuard) borrowers() (all []group) {
	parent := g.i.borrowers()
	dir, _ := parent.dir(memory)
	for _, sub := range subdirectories(dir) {
		b := group{i: g.i, name: filepath.Base(sub), place: place{pod: parent.name}}
		if _, overdue := g.i.borrowerCPU.isDying(b); !overdue {
			all = append(all, b)
		}
	}
	return all
}

// arm is tried again with the next check if the kernel refuses.
func (g *memoryGuard) arm() {
	g.armed = true
	limit := filepath.Join(g.root, memoryFiles[g.version].limit)
	if now, _ := readNumber(limit); now == g.total {
		_ = g.i.kernel.write(limit, number(g.total+g.margin))
	}
	if g.version == 1 {
		return
	}
	high := filepath.Join(g.root, "memory.high")
	if now, _ := readNumber(high); now/mebi != g.mark/mebi { // the kernel rounds it
		_ = g.i.kernel.write(high, number(g.mark))
	}
}

// disarm keeps the margin while owners would fit without it, but for memory that borrowers have not
// freed yet: a lower limit would have the kernel kill an owner.
func (g *memoryGuard) disarm() {
	if !g.armed {
		return
	}
	g.i.liftMemoryHigh()
	limit := filepath.Join(g.root, memoryFiles[g.version].limit)
	if now, _ := readNumber(limit); now != g.total+g.margin {
		g.armed = false
		return
	}
	all, _, _ := workingSet(g.root, g.version)
	if all > g.total && all <= g.total+g.useOf(g.i.borrowers()) {
		return
	}
	g.armed = g.i.kernel.write(limit, number(g.total)) != nil
}

// liftMemoryHigh stops the kernel from slowing down the tasks near Root's limit.
func (i *Isolator) liftMemoryHigh() {
	if h := i.with(memory); h != nil && h.version == 2 {
		_ = i.kernel.write(filepath.Join(h.mount, i.cfg.Root, "memory.high"), "max") // Root may be gone
	}
}

// useOf returns zero for a cgroup that is gone.
func (g *memoryGuard) useOf(b group) uint64 {
	dir, _ := b.dir(memory)
	used, _, _ := workingSet(dir, g.version)
	return used
}

// evictExcess kills borrowers until the remaining tasks are below the mark. It takes the largest
// first, as the kernel would. It returns how far below the mark Root is now.
func (g *memoryGuard) evictExcess(ctx context.Context, borrowers []group) (headroom uint64) {
	if all, _, _ := workingSet(g.root, g.version); all < g.mark {
		return g.mark - all
	}
	var leaving uint64
	var running []group
	use := map[string]uint64{}
	for _, b := range borrowers {
		use[b.name] = g.useOf(b)
		if dying, _ := g.i.borrowerCPU.isDying(b); dying {
			leaving += use[b.name]
		} else if b.hasProcesses() {
			running = append(running, b)
		}
	}
	// Root is read again, or what the dying have freed meanwhile would count as an excess.
	all, _, _ := workingSet(g.root, g.version)
	slices.SortFunc(running, func(a, b group) int { return cmp.Compare(use[b.name], use[a.name]) })
	for _, b := range running {
		if all < g.mark+leaving {
			break
		}
		leaving += use[b.name]
		g.evict(ctx, b)
	}
	return 0
}

// evict does not wait for the borrower's end, which Watch reports.
func (g *memoryGuard) evict(ctx context.Context, b group) {
	g.i.evicted.Store(b.name, true)
	g.i.hurry(b)
	g.wg.Go(func() {
		if err := g.i.kill(ctx, b); err != nil && ctx.Err() == nil {
			g.i.cfg.Logger.Warn("failed to kill a borrower whose memory is needed", "name", b.name, "err", err)
		}
	})
}
