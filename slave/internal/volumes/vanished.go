package volumes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/resource"
)

// A volume's directory can vanish, as when its disk is not mounted. To tell that from a volume that was
// never created, each volume that may hold data has a marker: an empty file in meta/volumes. The
// marker's path is a stored format.

const (
	vanishedCode  = "volume-directory-missing"
	vanishedEvery = 10 * time.Second
)

var errVanished = errors.New("its directory is missing on this slave; see the problem " + vanishedCode)

func (s *Set) markersDir() string { return filepath.Join(s.env.WorkDir(), "meta", "volumes") }

func (s *Set) markerOf(dir string) string {
	return filepath.Join(s.markersDir(), filepath.Base(filepath.Dir(dir)), filepath.Base(dir))
}

// markedDirs returns the directories of the volumes that have a marker.
func (s *Set) markedDirs() (dirs []string) {
	names, _ := fs.Glob(os.DirFS(s.markersDir()), "*/*") // the pattern is valid
	for _, name := range names {
		dirs = append(dirs, filepath.Join(s.rolesDir(), name))
	}
	return dirs
}

func (s *Set) isMarked(dir string) bool {
	_, err := os.Lstat(s.markerOf(dir))
	return err == nil
}

func isMissing(dir string) bool {
	_, err := os.Stat(dir)
	return errors.Is(err, fs.ErrNotExist)
}

func (s *Set) hasVanished(dir string) bool { return isMissing(dir) && s.isMarked(dir) }

// mark gives an existing volume its marker. It flushes, so the slave's loop must not call it. A full
// disk must not keep a volume from being used, so a failure is left to the next launch or start.
func (s *Set) mark(dir string) {
	if s.isMarked(dir) || isMissing(dir) {
		return
	}

	if err := s.writeMarker(dir); err != nil {
		s.env.Log.Warn("failed to record a volume; the loss of its directory would go unnoticed", "dir", dir, "err", err)
	}
	if isMissing(dir) { // it was destroyed meanwhile
		s.unmark(dir)
	}
}

// writeMarker flushes the directory first, or a power cut could make a new volume look vanished.
func (s *Set) writeMarker(dir string) error {
	if err := errors.Join(s.syncParents(dir), osfile.SyncDir(s.env.WorkDir())); err != nil {
		return err
	}

	marker := s.markerOf(dir)
	if err := os.MkdirAll(filepath.Dir(marker), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(marker, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close(), s.syncParents(marker))
}

// unmark needs no flush, because UpdateMarkers repeats it.
func (s *Set) unmark(dir string) {
	if err := ignoreMissing(os.Remove(s.markerOf(dir))); err != nil {
		s.env.Log.Warn("failed to remove the record of a volume", "dir", dir, "err", err)
	}
}

// dirsOf returns the directories of the volumes among some resources.
func (s *Set) dirsOf(total resource.Resources) map[string]bool {
	dirs := map[string]bool{}
	for _, r := range total.Volumes() {
		if dir, err := s.Dir(&r); err == nil {
			dirs[dir] = true
		}
	}
	return dirs
}

// UpdateMarkers marks the volumes that a starting slave finds, and unmarks those that are no longer
// among its resources.
func (s *Set) UpdateMarkers(total resource.Resources) {
	offered := s.dirsOf(total)
	for _, dir := range s.markedDirs() {
		if !offered[dir] {
			s.unmark(dir)
		}
	}
	for dir := range offered {
		s.mark(dir)
	}
}

// CheckPresent returns an error if a volume's directory has vanished.
func (s *Set) CheckPresent(r *resource.Resource) error {
	if dir, err := s.Dir(r); err == nil && s.hasVanished(dir) {
		return fmt.Errorf("volume %.80q: %w", r.Volume.ID, errVanished)
	}
	return nil
}

// WatchVanished reports the volumes whose directories have vanished, until ctx ends.
func (s *Set) WatchVanished(ctx context.Context) {
	var reported []string
	for ; ctx.Err() == nil; retry.Sleep(ctx, vanishedEvery) {
		vanished := s.vanishedDirs(ctx)
		if slices.Equal(vanished, reported) {
			continue
		}

		reported = vanished
		if len(vanished) == 0 {
			s.env.Report.ClearProblem(vanishedCode)
		} else {
			s.env.Report.SetProblem(vanishedProblem(vanished))
		}
	}
}

func (s *Set) vanishedDirs(ctx context.Context) []string {
	dirs := slices.DeleteFunc(s.markedDirs(), func(dir string) bool { return !isMissing(dir) })
	if len(dirs) == 0 {
		return nil
	}

	if view := s.env.View(ctx); view != nil { // a volume may just have been destroyed
		offered := s.dirsOf(view.Slave.Resources)
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !offered[dir] })
	}
	return dirs
}

func vanishedProblem(dirs []string) offer.Problem {
	return offer.Problem{Code: vanishedCode, Severity: offer.SeverityCritical,
		Message: "starts no task on volumes whose directories are missing: " + listDirs(dirs),
		Advice: "Mount their disk, or put the directories back. Only if the data are lost, restore a backup with " +
			"meros volumes restore VOLUME FILE, or give them up with meros volumes delete VOLUME. " +
			"VOLUME is the directory's name. A disk that is mounted later hides restored data, and loses deleted volumes."}
}
