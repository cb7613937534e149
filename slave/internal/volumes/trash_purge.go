package volumes

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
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
	// fullDiskPatience is how long a full disk waits for the deletion of sandboxes before entries go too.
	fullDiskPatience = time.Second
	// sandboxMeasuring bounds the time in which ended sandboxes are measured for one request.
	sandboxMeasuring = time.Second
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

// A shortage says what the disk lacks.
type shortage struct {
	bytes, inodes bool // for its headroom, or for a caller's need
	full          bool // it has less than its minimum
	free          uint64
}

func (s *Set) shortageFor(need uint64) shortage {
	space, minFree := s.env.Space()
	return shortage{
		bytes:  space.Total > 0 && (s.spareBytes(space, minFree) < 0 || space.Free < need),
		inodes: space.NoInodes || space.InodeUsage > 1-s.env.Headroom,
		full:   space.NoInodes || space.Total > 0 && space.Free < max(minFree, 1<<20),
		free:   space.Free,
	}
}

// victimOf returns the entry that has to give way to a shortage, or nil.
func (s *Set) victimOf(lack shortage) *entry {
	if !lack.bytes && !lack.inodes {
		return nil
	}
	return s.trash.chooseVictim(!lack.bytes, lack.full)
}

// PurgeForSpace purges entries while the disk lacks its headroom, or has fewer than need bytes free.
// The sandboxes of ended tasks go first.
func (s *Set) PurgeForSpace(ctx context.Context, need uint64) {
	lack := func() shortage { return s.shortageFor(need) }
	trashIsSafe := func() bool { return s.victimOf(lack()) == nil }
	if trashIsSafe() {
		return
	}

	if exhausted := s.env.DeleteSandboxes(ctx, trashIsSafe); exhausted {
		s.purgeWhile(ctx, lack)
	}
}

// purgeFullDisk purges entries until the disk has its minimum, whatever sandboxes are left.
func (s *Set) purgeFullDisk(ctx context.Context) {
	s.purgeWhile(ctx, func() shortage {
		if lack := s.shortageFor(0); lack.full {
			return lack
		}
		return shortage{}
	})
}

func (s *Set) purgeWhile(ctx context.Context, measure func() shortage) {
	s.purging.Lock()
	defer s.purging.Unlock()
	for erased := false; ctx.Err() == nil; erased = true {
		lack := measure()
		victim := s.victimOf(lack)
		if victim == nil {
			return
		}

		if erased { // what was discarded earlier may be enough
			s.purge(victim, "the disk is nearly full", "free_bytes", lack.free, "lacks_inodes", lack.inodes)
		}
		s.Erase(ctx)
	}
}

// trashRoom returns how many bytes may be written before the last entry is purged. Ended sandboxes
// take long to measure, so they count only as far as they make up for a lack.
func (s *Set) trashRoom(ctx context.Context) int64 {
	room := s.spareBytes(s.env.Space()) + int64(s.TrashBytes())
	if room >= 0 {
		return room
	}

	s.copies.measuring.Lock()
	defer s.copies.measuring.Unlock()
	ctx, cancel := context.WithTimeout(ctx, sandboxMeasuring)
	defer cancel()
	for _, dir := range s.env.EndedSandboxes(ctx) {
		used, _ := measureVolume(ctx, dir) // a part of it counts too
		room += used
		if room >= 0 || ctx.Err() != nil {
			break
		}
	}
	return room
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

// WatchTrash makes the trash give way to tasks, until ctx ends.
// The less space is left, the more often it looks.
func (s *Set) WatchTrash(ctx context.Context) {
	// Deleting a sandbox can take minutes, and must not keep a full disk from being noticed.
	var purger sync.WaitGroup
	defer purger.Wait()
	var purging atomic.Bool

	for {
		select {
		case <-s.trash.added:
		case <-ctx.Done():
			return
		}

		var fullSince time.Time
		for !s.trash.empty() && ctx.Err() == nil {
			lack := s.shortageFor(0)
			if s.victimOf(lack) != nil && purging.CompareAndSwap(false, true) {
				purger.Go(func() {
					s.PurgeForSpace(ctx, 0)
					purging.Store(false)
				})
			}

			if !lack.full {
				fullSince = time.Time{}
			} else if fullSince.IsZero() {
				fullSince = time.Now()
			} else if time.Since(fullSince) >= fullDiskPatience {
				s.purgeFullDisk(ctx)
			}

			untilFull := min(float64(lack.free)/fastestWrite, 1) * float64(time.Second)
			retry.Sleep(ctx, max(time.Duration(untilFull), 10*time.Millisecond))
		}
		if ctx.Err() == nil {
			s.endTrashWarning()
		}
	}
}

func (t *trash) empty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.entries) == 0
}
