package slave

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer/resource"
)

const (
	// minFreeBytes and minFreeInodes must be free in addition to any need.
	minFreeBytes  = 1 << 20
	minFreeInodes = 64
	// lowSpace caps the free space that is kept for tasks that have not said how much they need.
	lowSpace = 256 << 20
	// lowShare is the share of the disk below which the slave is degraded.
	lowShare = 0.05
	// lowInodes caps the inodes that are kept free.
	lowInodes = 50_000
	// spaceCheckEvery is how often the free space is checked between collections.
	spaceCheckEvery = time.Second
)

func isDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// diskSpace is what an ordinary user can write to a disk. A disk of unknown size has total zero.
type diskSpace struct {
	free, total uint64
	noInodes    bool // few are left
	outOfInodes bool // too few for a sandbox
}

func (d diskSpace) usable() uint64 {
	if d.outOfInodes {
		return 0
	}
	return d.free
}

func (d diskSpace) share(s float64) uint64 { return uint64(max(0, s) * float64(d.total)) }

// minFree returns the free space below which the slave is unfit.
func (c *Config) minFree(d diskSpace) uint64 {
	return min(uint64(max(0, cmp.Or(c.MinFreeDisk, lowSpace))), d.share(min(c.DiskHeadroom, 0.25)))
}

func (s *Slave) reportSpace(d diskSpace) {
	s.measured(func(m *slavecore.Checked) {
		// The collector frees no more than the headroom, and twice LowFree must be within its reach.
		m.Free, m.MinFree, m.LowFree = d.usable(), s.cfg.minFree(d), d.share(min(lowShare, s.cfg.DiskHeadroom/2))
	})
}

// A spaceNeed is the free space that is wanted: bytes, or else a share of the disk up to lowSpace.
type spaceNeed struct {
	bytes uint64
	share float64
}

func (d diskSpace) meets(n spaceNeed) bool {
	want := cmp.Or(n.bytes, min(lowSpace, d.share(n.share)))
	return d.total == 0 || d.free >= want+minFreeBytes && !d.noInodes
}

// launchNeed is the space for a container's sandbox: its disk without persistent volumes.
func launchNeed(rs resource.Resources) spaceNeed {
	need := spaceNeed{share: 0.5}
	for i := range rs {
		if r := &rs[i]; r.Name == resource.Disk && r.Volume == nil {
			need.bytes += uint64(r.Scalar.Float() * (1 << 20))
		}
	}
	return need
}

// makeRoom deletes the sandboxes of ended tasks, oldest first and whatever their age, until need
// is met or none is left. It costs one system call when there is room.
func (s *Slave) makeRoom(ctx context.Context, need spaceNeed) {
	c := &s.collector
	if c.space(s.workDir.dir).meets(need) {
		return
	}
	select {
	case <-c.recovered: // before that, sandboxes of running tasks look unused
	case <-ctx.Done():
		return
	}
	c.reclaiming.Lock()
	defer c.reclaiming.Unlock()
	s.emptyTrash(ctx)
	s.fileStore.cache.empty()
	var all []unusedSandbox
	s.eachUnused(ctx, func(u unusedSandbox) { all = append(all, u) })
	sortOldestFirst(all)
	deleted := 0
	for _, u := range all {
		if ctx.Err() != nil || c.space(s.workDir.dir).meets(need) {
			break
		}
		gone, err := s.deleteSandbox(ctx, u.path)
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("failed to delete the sandbox of an ended task", "path", u.path, "err", err)
		}
		if gone {
			deleted++
		}
	}
	if deleted > 0 {
		s.cfg.Logger.Warn("disk is nearly full: deleted sandboxes of ended tasks early", "sandboxes", deleted, "dir", s.workDir.dir)
	}
}

func sortOldestFirst(list []unusedSandbox) {
	slices.SortFunc(list, func(a, b unusedSandbox) int { return cmp.Or(a.last.Compare(b.last), strings.Compare(a.path, b.path)) })
}

// watchSpace keeps a little space free for running tasks, and reports what is left, until ctx ends.
func (s *Slave) watchSpace(ctx context.Context) {
	for ; ctx.Err() == nil; retry.Sleep(ctx, spaceCheckEvery) {
		// An unfit slave needs twice the minimum to recover.
		s.makeRoom(ctx, spaceNeed{bytes: 2 * s.cfg.minFree(s.collector.space(s.workDir.dir)), share: s.cfg.DiskHeadroom})
		s.reportSpace(s.collector.space(s.workDir.dir))
	}
}

// journalFull is called on the journal's goroutine before it repeats a write that found no room.
func (s *Slave) journalFull(ctx context.Context, attempt int, err error) {
	if attempt == 0 {
		s.cfg.Logger.Warn("disk is full: launches and status updates wait until the journal can be written", "err", err)
	}
	s.makeRoom(ctx, spaceNeed{bytes: journalReserve})
}
