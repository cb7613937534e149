package disk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/dirtree"
	"github.com/meros-project/meros/internal/base/plain"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// found is what a look at a place has found.
type found struct {
	place place
	bytes uint64
	files int
	err   error
	held  bool // by quotas alone
}

func (i *Isolator) look(ctx context.Context, p place) found {
	f := found{place: p}
	if p.project != 0 {
		if i.counted(&f); f.held || f.err != nil {
			return f
		}
	}
	select {
	case i.scans <- struct{}{}:
		defer func() { <-i.scans }()
		if p.project == 0 {
			f.bytes, f.files, f.err = dirtree.Measure(ctx, i.pace, p.path, i.cfg.Files)
		}
		if p.root == "" || f.err != nil {
			return f
		}
		bytes, files, err := dirtree.Measure(ctx, i.pace, p.root, i.cfg.Files)
		f.bytes += bytes - min(bytes, p.others)
		f.files, f.err = f.files+files, err
	case <-ctx.Done():
		f.err = ctx.Err()
	}
	return f
}

// counted asks the file system what a place holds. A root folder that is not in the same project is still to be looked at.
func (i *Isolator) counted(f *found) {
	bytes, files, err := i.projects.usage(f.place.path, f.place.project)
	f.bytes, f.files, f.err = bytes, int(files), err
	if err == nil && f.files > i.cfg.Files {
		f.err = dirtree.ErrMany
	}
	f.held = f.place.root == ""
	if !f.held && err == nil {
		project, _ := i.projects.find(f.place.root)
		f.held = project == f.place.project
	}
}

// refused is the limitation of a container that has ended and could write no more; nil if there is none.
func (i *Isolator) refused(container string, h *held) *isolation.Limitation {
	for _, p := range i.withRoot(container, h.places) {
		if p.project == 0 || i.cfg.ReportOnly {
			continue
		}
		f := found{place: p}
		i.counted(&f)
		if l := f.broken(); l != nil && (f.bytes > p.limit+margin/2 || f.files > i.cfg.Files+marginFiles/2) {
			return l
		}
	}
	return nil
}

// Watch implements isolation.Watcher. When ctx has ended it tells what a look has found, but makes none: what a task that has done its work
// leaves is no reason to call it failed. That the file system has let it write no more is.
func (i *Isolator) Watch(ctx context.Context, container string) (isolation.Limitation, error) {
	shortest := max(i.cfg.Every/15, time.Millisecond)
	var before []found
	for wait := shortest; ctx.Err() == nil; {
		if !retry.Sleep(ctx, wait) {
			break
		}
		h := i.get(container)
		if h == nil {
			<-ctx.Done()
			return isolation.Limitation{}, ctx.Err()
		}
		now := i.lookAt(ctx, container, h)
		if ctx.Err() != nil {
			break
		}
		if h := i.get(container); h != nil && h.broken != nil {
			return *h.broken, nil
		}
		wait = next(before, now, wait, shortest, i.cfg.Every)
		if !slices.ContainsFunc(now, func(f found) bool { return !f.held }) {
			wait = shortest // it costs next to nothing
		}
		before = now
	}
	if h := i.get(container); h != nil {
		if h.broken == nil {
			h.broken = i.refused(container, h)
		}
		if h.broken != nil {
			return *h.broken, nil
		}
	}
	return isolation.Limitation{}, ctx.Err()
}

// next is how long to wait after a look: twice as long as before it, or shortly if what has come since the one before would break a limit if it
// came once more.
func next(before, now []found, waited, shortest, most time.Duration) time.Duration {
	for n := range now {
		if n >= len(before) || before[n].place.path != now[n].place.path {
			continue
		}
		was, is := before[n].bytes, now[n].bytes
		// The wait is about to double, so that twice as much may come.
		if is > was && is+2*(is-was) > now[n].place.limit {
			return shortest
		}
	}
	return min(2*waited, most)
}

// lookAt looks at all places of a container and notes what it finds.
func (i *Isolator) lookAt(ctx context.Context, container string, h *held) []found {
	var all []found
	for _, p := range i.withRoot(container, h.places) {
		f := i.look(ctx, p)
		if ctx.Err() != nil {
			return nil
		}
		l := f.broken()
		switch {
		case f.err != nil && l == nil:
			i.cfg.Logger.Debug("failed to measure a container's disk usage", "container", container, "path", p.path, "err", f.err)
		case l != nil && i.cfg.ReportOnly && !h.told[p.path]:
			i.cfg.Logger.Warn("container exceeded its disk limit", "container", container, "text", l.Message)
		}
		if p.of != nil && f.err == nil && i.cfg.VolumeMeasured != nil {
			i.cfg.VolumeMeasured(p.path, plain.Clone(*p.of), f.bytes)
		}
		i.note(container, f, l)
		all = append(all, f)
	}
	return all
}

func (i *Isolator) note(container string, f found, l *isolation.Limitation) {
	i.held.With(container, func(h *held) {
		if f.place.of == nil && f.place.shared == "" && (f.err == nil || l != nil) {
			h.usage, h.looked = f.bytes, time.Now()
		}
		h.told[f.place.path] = l != nil
		if l != nil && !i.cfg.ReportOnly && h.broken == nil {
			h.broken = l
		}
	})
}

// broken is the limitation if the place holds more than it may, nil otherwise.
func (f *found) broken() *isolation.Limitation {
	if f.place.limit == unlimited {
		return nil
	}
	over := f.bytes > f.place.limit
	if !over && !errors.Is(f.err, dirtree.ErrDeep) && !errors.Is(f.err, dirtree.ErrMany) {
		return nil
	}
	what := "the sandbox"
	if f.place.root != "" {
		what = "the sandbox, with what was written to the root file system,"
	}
	if f.place.shared != "" {
		what = fmt.Sprintf("the shared directory %q", f.place.shared)
	}
	used := resource.NewScalar(resource.Disk, amountOf(f.bytes))
	if v := f.place.of; v != nil {
		what = fmt.Sprintf("the persistent volume %q", v.Volume.ID)
		amount := used.Scalar
		used = *v
		used.Scalar = amount
	}
	l := &isolation.Limitation{Reason: offer.ReasonContainerLimitationDisk}
	l.Resources, _ = resource.New(used)
	if over {
		l.Message = fmt.Sprintf("disk limit of %s exceeded: %s holds %s in %d files", mebibytes(f.place.limit), what, mebibytes(f.bytes), f.files)
	} else {
		l.Message = fmt.Sprintf("disk limit of %s cannot be enforced: %s holds %s and more in %d files: %v", mebibytes(f.place.limit), what,
			mebibytes(f.bytes), f.files, f.err)
	}
	return l
}

func mebibytes(bytes uint64) string { return fmt.Sprintf("%.1f MiB", float64(bytes)/(1<<20)) }
