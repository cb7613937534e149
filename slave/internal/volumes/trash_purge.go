package volumes

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"time"

	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/slave/internal/workdir"
)

const (
	// Even without a headroom, the trash leaves this much of the disk free, whichever is less.
	leastMarginBytes = 256 << 20
	leastMarginShare = 0.1
	// fastestWrite is the rate, in bytes a second, at which tasks are assumed to fill the disk.
	fastestWrite = 4 << 30
)

func (s *Set) purge(e *entry, why string, details ...any) bool {
	if !s.trash.take(e) {
		return false
	}
	s.env.Log.With(details...).Warn("purging a trash entry", "entry", e.id(), "volume", e.Volume, "role", e.Role, "why", why)
	s.removeEntry(e)
	return true
}

// SweepTrash purges the entries that have expired, and flushes and measures new ones.
func (s *Set) SweepTrash(ctx context.Context) {
	cutoff := s.env.Cutoff(s.env.Keep)
	expired := func(e *entry) bool { return s.env.Keep == 0 || e.Time.Before(cutoff) && len(e.readers) == 0 }
	for _, e := range s.trash.matching(expired) {
		s.purge(e, "it has expired")
	}

	for _, e := range s.trash.matching(func(e *entry) bool { return e.use == nil }) {
		_ = e.flushRecord() // its loss is logged at the next start
		use := &entryUse{}
		err := walkVolume(ctx, e.data(), func(_ *os.Root, _ string, info fs.FileInfo) error {
			use.files++
			if info.Mode().IsRegular() {
				use.bytes += volumetar.UsedBytes(info)
			}
			return nil
		})
		if err != nil { // so that a role gains nothing by hiding its files
			use.bytes = max(use.bytes, sizeInBytes(e.Size))
		}
		s.trash.mu.Lock()
		e.use = use
		s.trash.mu.Unlock()
	}
}

// estimate takes an entry for full until it is measured. The caller holds the trash's mutex.
func (e *entry) estimate() entryUse {
	if e.use == nil {
		return entryUse{bytes: sizeInBytes(e.Size), files: int64(volumetar.MaxEntries(sizeInBytes(e.Size)))}
	}
	return *e.use
}

// TrashBytes returns about how much space purging the whole trash would free.
func (s *Set) TrashBytes() (sum uint64) {
	s.trash.mu.Lock()
	defer s.trash.mu.Unlock()
	for _, e := range s.trash.entries {
		sum += uint64(e.estimate().bytes)
	}
	return sum
}

// spareBytes returns how much may be written before the trash gives way. It may be negative.
func (s *Set) spareBytes(space workdir.Space, minFree uint64) int64 {
	size := float64(space.Used + space.Free)
	margin := max(s.env.Headroom*size, min(leastMarginBytes, leastMarginShare*size), float64(2*minFree))
	return int64(space.Free) - int64(margin)
}

// PurgeForSpace purges entries while the disk lacks its headroom, or has fewer than need bytes free.
func (s *Set) PurgeForSpace(ctx context.Context, need uint64) {
	s.purging.Lock()
	defer s.purging.Unlock()
	for erased := false; ctx.Err() == nil; erased = true {
		space, minFree := s.env.Space()
		lacksBytes := space.Total > 0 && (s.spareBytes(space, minFree) < 0 || space.Free < need)
		lacksInodes := space.NoInodes || space.InodeUsage > 1-s.env.Headroom
		if !lacksBytes && !lacksInodes {
			return
		}

		urgent := space.NoInodes || space.Free < max(minFree, 1<<20)
		victim := s.trash.chooseVictim(!lacksBytes, urgent)
		if victim == nil {
			return
		}
		if erased { // what was discarded earlier may be enough
			s.purge(victim, "the disk is nearly full", "free_bytes", space.Free, "lacks_inodes", lacksInodes)
		}
		s.Erase(ctx)
	}
}

// chooseVictim returns the oldest entry of the role that has most, or nil. Entries that are being read
// go last, and only if it is urgent.
func (t *trash) chooseVictim(byFiles, urgent bool) (victim *entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	byRole := map[string]int64{}
	for _, e := range t.entries {
		if byFiles {
			byRole[e.Role] += e.estimate().files
		} else {
			byRole[e.Role] += e.estimate().bytes
		}
	}

	goesBefore := func(a, b *entry) bool {
		return cmp.Or(cmp.Compare(len(a.readers), len(b.readers)), cmp.Compare(byRole[b.Role], byRole[a.Role]), a.Time.Compare(b.Time)) < 0
	}
	for _, e := range t.entries {
		mayGo := urgent || len(e.readers) == 0
		if mayGo && (victim == nil || goesBefore(e, victim)) {
			victim = e
		}
	}
	return victim
}

// WatchTrash makes the trash give way to tasks, until ctx ends. The less space is left, the more often
// it looks.
func (s *Set) WatchTrash(ctx context.Context) {
	for {
		select {
		case <-s.trash.added:
		case <-ctx.Done():
			return
		}
		for !s.trash.empty() && ctx.Err() == nil {
			s.PurgeForSpace(ctx, 0)
			space, _ := s.env.Space()
			untilFull := min(float64(space.Free)/fastestWrite, 1) * float64(time.Second)
			retry.Sleep(ctx, max(time.Duration(untilFull), 10*time.Millisecond))
		}
	}
}

func (t *trash) empty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.entries) == 0
}
