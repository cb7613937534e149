package slave

import (
	"cmp"
	"context"
	"io/fs"
	"path/filepath"

	"github.com/meros-project/meros/isolation"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// maxBlameFiles bounds the walk of a sandbox. One with more files is taken to explain a full disk.
const maxBlameFiles = 100_000

// assignBlame checks the slave when a container has failed, before the core hears of the failure. It
// gives the event offer.ReasonDiskFailed if the disk is full and the container has not filled it.
func (s *Slave) assignBlame(ctx context.Context, ev *isolation.Event) {
	unstarted := ev.Kind == isolation.StartFailed && cmp.Or(ev.Reason, offer.ReasonContainerLaunchFailed) == offer.ReasonContainerLaunchFailed
	failed := ev.Kind == isolation.Exited && ev.Known && !ev.Exit.Success() && ev.Reason == offer.ReasonNone
	if !unstarted && !failed {
		return
	}
	space := s.collector.space(s.workDir.Path)
	minFree := s.cfg.minFree(space)
	switch {
	case space.Usable() >= min(minFree, workdir.ExhaustedBytes):
		if unstarted {
			s.countFailedStart(ctx)
		}
	case !holdsAtLeast(ev.Sandbox, max(s.live.freeAtStart(ev.Container), minFree)/2):
		ev.Reason, ev.Message = offer.ReasonDiskFailed, "the slave's disk is full: "+cmp.Or(ev.Message, ev.Exit.String())
	case unstarted:
		ev.Reason, ev.Message = offer.ReasonContainerLimitationDisk, "its files have filled the slave's disk: "+ev.Message
	}
}

// holdsAtLeast reports whether a sandbox takes so many bytes of the disk. Volumes do not count: they
// are links, or mounts that only the container sees.
func holdsAtLeast(sandbox string, bytes uint64) (holds bool) {
	var sum, files uint64
	_ = filepath.WalkDir(sandbox, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil
		}
		if info, err := d.Info(); err == nil {
			sum += workdir.AllocatedBytes(info)
		}
		files++
		holds = sum >= bytes || files > maxBlameFiles
		if holds {
			return fs.SkipAll
		}
		return nil
	})
	return holds
}
