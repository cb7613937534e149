package slave

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/base/dirtree"
	"github.com/meros-project/meros/slave/internal/volumes"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A sandbox below smallSandbox keeps its firstDay while more than ampleSpace is free. A large disk can
// lack its headroom for weeks, and deleting a job's few lines of output would not help it.
const (
	smallSandbox = 10 << 20
	firstDay     = 24 * time.Hour
	ampleSpace   = 5 << 30
)

// A collector garbage-collects old sandboxes and destroyed volumes. It scans all of WorkDir, so it
// also finds those of earlier runs, slave IDs and frameworks.
type collector struct {
	now   func() time.Time
	usage func(dir string) (float64, error) // the share of the disk that is used

	space      func(dir string) workdir.Space
	reclaiming sync.Mutex // one goroutine deletes at a time

	recovered chan struct{} // closed once recovery has found the sandboxes in use
	due       chan struct{} // signalled when a volume is destroyed, or there are too many sandboxes
	unused    atomic.Int64  // sandboxes: those that the last scan kept, and those released since
	listed    time.Time     // the time of the last full scan
	oldest    time.Time     // the oldest last use that this scan found

	small map[unusedSandbox]bool // those that this scan kept for their size; they are not measured again
}

func (c *collector) init() {
	c.now, c.usage, c.space = time.Now, workdir.DiskUsage, workdir.SpaceOf
	c.recovered, c.due = make(chan struct{}), make(chan struct{}, 1)
}

// wake starts a collection soon.
func (c *collector) wake() {
	select {
	case c.due <- struct{}{}:
	default:
	}
}

// awaitRecovery reports false if ctx ends first. Before recovery, sandboxes of running tasks look unused.
func (c *collector) awaitRecovery(ctx context.Context) bool {
	select {
	case <-c.recovered:
		return true
	case <-ctx.Done():
		return false
	}
}

// runCollector collects garbage until ctx ends.
func (s *Slave) runCollector(ctx context.Context) {
	if !s.collector.awaitRecovery(ctx) {
		return
	}
	t := time.NewTicker(s.cfg.CollectEvery)
	defer t.Stop()
	for {
		s.collector.reclaiming.Lock()
		s.eraseDeleted(ctx)
		s.collector.reclaiming.Unlock()
		s.volumes.SweepTrash(ctx)
		s.collectOnce(ctx)
		s.collectImages()
		select {
		case <-t.C:
		case <-s.collector.due:
		case <-ctx.Done():
			return
		}
	}
}

// Deletion is slow, so sandboxes and volumes are first renamed into directories that
// other users cannot read.
func (s *Slave) deletedSandboxes() string { return filepath.Join(s.workDir.Path, "slaves", ".deleted") }

// eraseDeleted empties those directories, including what earlier runs have left.
func (s *Slave) eraseDeleted(ctx context.Context) {
	s.volumes.Erase(ctx)
	if err := dirtree.Empty(ctx, s.deletedSandboxes()); err != nil && ctx.Err() == nil {
		s.cfg.Logger.Warn("failed to remove deleted sandboxes; will retry", "err", err)
	}
}

// sandboxAge returns how long unused sandboxes are kept at this disk usage. As in Mesos, it is
// SandboxAge times the share of the disk that is free beyond the headroom.
func (c Config) sandboxAge(usage float64) time.Duration {
	age := min(c.SandboxAge, 1<<62) // so that the float converts back
	return time.Duration(float64(age) * max(0, 1-max(0, c.DiskHeadroom)-usage))
}

// currentSandboxAge returns how long sandboxes are kept at the present disk usage. Time in which the
// slave did not run, or that the clock has skipped, comes on top.
func (s *Slave) currentSandboxAge() time.Duration {
	usage, err := s.collector.usage(s.workDir.Path)
	if err != nil {
		s.cfg.Logger.Warn("failed to read the disk usage", "err", err)
	}
	if trash := s.volumes.TrashBytes(); trash > 0 { // it evicts no image, and sandboxes only below the headroom
		d := s.collector.space(s.workDir.Path)
		usage = max(d.InodeUsage, usage-float64(trash)/float64(d.Used+d.Free))
	}
	age := s.cfg.sandboxAge(usage)
	if age == 0 {
		return 0
	}
	return max(age, s.collector.now().Sub(s.running.cutoff(age)))
}

// An unusedSandbox belongs to no live container, and may be deleted.
type unusedSandbox struct {
	path string
	last time.Time
}

// collectOnce deletes expired and surplus sandboxes, least recently used first. It checks the age
// limit again before each one, because every deletion frees space and so raises the limit.
func (s *Slave) collectOnce(ctx context.Context) (deleted int) {
	c := &s.collector
	now, age := c.now(), s.currentSandboxAge()
	// Skip the scan if nothing can have expired. A sandbox that was in use at the last scan is
	// newer than that scan, unless the clock was set back.
	limit := s.cfg.MaxSandboxes
	if !c.listed.IsZero() && !now.Before(c.listed) && now.Sub(c.oldest) < age && now.Sub(c.listed) < age && c.unused.Load() <= int64(limit) {
		return 0
	}
	var all []unusedSandbox
	c.listed, c.oldest = now, now
	c.unused.Store(0)
	s.eachUnused(ctx, func(u unusedSandbox) { all = append(all, u) })
	sortOldestFirst(all)
	surplus := 0
	if len(all) > limit {
		surplus = len(all) - limit + limit/10 // so that the next scan is not due at once
	}

	knownSmall := c.small
	c.small = map[unusedSandbox]bool{}
	for i, u := range all {
		mayStay := i >= surplus
		young := mayStay && now.Sub(u.last) <= s.currentSandboxAge()
		spared := mayStay && !young && s.sparesIfSmall(u) && (knownSmall[u] || volumes.SmallerThan(ctx, u.path, smallSandbox))
		if ctx.Err() != nil || young {
			c.oldest = minTime(c.oldest, u.last)
			c.unused.Add(int64(len(all) - i))
			break
		}
		if spared {
			c.small[u] = true
			c.oldest = minTime(c.oldest, u.last)
			c.unused.Add(1)
			continue
		}

		c.reclaiming.Lock()
		gone, err := s.deleteSandbox(ctx, u.path)
		c.reclaiming.Unlock()
		if err != nil && ctx.Err() == nil {
			c.oldest = minTime(c.oldest, u.last)
			s.cfg.Logger.Warn("failed to delete an old sandbox", "path", u.path, "err", err)
		}
		if gone {
			deleted++
		}
	}
	return deleted
}

// sparesIfSmall reports whether a sandbox is in its first day, and the disk can afford to keep a small one.
func (s *Slave) sparesIfSmall(u unusedSandbox) bool {
	d := s.collector.space(s.workDir.Path)
	hasInodes := !d.NoInodes && d.InodeUsage < 1-s.cfg.DiskHeadroom
	return d.Free > ampleSpace && hasInodes && u.last.After(s.running.cutoff(min(firstDay, s.cfg.SandboxAge)))
}

func minTime(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// collectImages deletes images that no container has used for as long as sandboxes are kept.
func (s *Slave) collectImages() {
	if s.images == nil {
		return
	}
	if err := s.images.Collect(s.currentSandboxAge()); err != nil {
		s.cfg.Logger.Warn("failed to delete unused images", "err", err)
	}
}

// eachUnused calls f for each sandbox in WorkDir that is not in use.
func (s *Slave) eachUnused(ctx context.Context, f func(unusedSandbox)) {
	used := s.live.inUse()
	var below func(dir string, level int)
	below = func(dir string, level int) { // slaves/SLAVE/frameworks/FRAMEWORK/tasks/TASK
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			path := filepath.Join(dir, e.Name())
			switch {
			case ctx.Err() != nil:
				return
			case !e.IsDir() || level == 0 && e.Name() == filepath.Base(s.deletedSandboxes()) || level == 1 && e.Name() != "frameworks":
			case level < 4:
				below(path, level+1)
			case !used[path]:
				f(unusedSandbox{path, lastUse(path, s.collector.now())})
			}
		}
	}
	below(filepath.Join(s.workDir.Path, "slaves"), 0)
}

// deleteSandbox deletes a sandbox unless it is in use again, and reports whether it did.
func (s *Slave) deleteSandbox(ctx context.Context, path string) (bool, error) {
	trash := s.deletedSandboxes()
	moved, err := s.live.unlessInUse(path, func() error {
		err := os.MkdirAll(trash, 0o700)
		if err == nil {
			err = workdir.MoveDir(path, filepath.Join(trash, fmt.Sprint(time.Now().UnixNano())))
		}
		if workdir.IsDiskFull(err) { // even a rename can need a block; this is slower, but frees some
			err = errors.Join(dirtree.Empty(ctx, path), os.Remove(path))
		}
		if err == nil {
			s.sandboxLinks.remove(path)
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // it was deleted since it was listed
	}
	if !moved || err != nil {
		return false, err
	}
	// Remove the parent directories that have become empty.
	for dir := filepath.Dir(path); moved && err == nil && dir != filepath.Dir(trash); dir = filepath.Dir(dir) {
		moved, err = s.live.unlessInUse(dir, func() error { return s.callers.owners.removeDir(dir) })
	}
	return true, dirtree.Empty(ctx, trash)
}

// lastUse returns when a sandbox or its output last changed. The end of a container counts as a
// change. Future times of output files are ignored, since a task can set them. A future time of the
// directory comes from a wrong clock, and is reset to now.
func lastUse(path string, now time.Time) time.Time {
	var last time.Time
	for _, file := range []string{"", "stdout", "stderr"} {
		st, err := os.Lstat(filepath.Join(path, file))
		if err != nil {
			continue
		}
		at := st.ModTime()
		if at.After(now) && file == "" {
			at = now
			_ = os.Chtimes(path, now, now) // if this fails, it is collected later
		}
		if at.After(last) && !at.After(now) {
			last = at
		}
	}
	return last
}

// markUse sets a sandbox's time of last use to now.
func (s *Slave) markUse(path string) {
	err := workdir.Touch(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.cfg.Logger.Warn("failed to update the modification time of a sandbox", "path", path, "err", err)
	}
}
