//go:build unix

package supervisor

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/isolation"
)

// memoryParent is the parent of all slaves' directories on a file system in memory.
const memoryParent = "meros"

// The files in a container's directory, beside runFile and the claims.
const (
	socketFile = "s"
	logFile    = "log"
)

// dirName keeps paths short, and free of whatever a container's ID holds.
func dirName(container string) string {
	sum := sha256.Sum256([]byte(container))
	return hex.EncodeToString(sum[:8])
}

// listContainers returns the containers' directories below dir, with their launch records.
func listContainers(dir string) (map[string]launchRecord, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	found := map[string]launchRecord{}
	for _, e := range entries {
		if !e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		var o launchRecord
		_ = readRecord(filepath.Join(dir, e.Name()), launchKind, &o) // an unreadable launch record stays zero
		found[filepath.Join(dir, e.Name())] = o
	}
	return found, nil
}

// dir returns a container's directory: the one in Config.FormerMemory or Config.Dir if that exists,
// and otherwise the one in Config.Memory if that is set.
func (r *Runner) dir(container string) string {
	name := dirName(container)
	if r.cfg.FormerMemory != "" {
		former := filepath.Join(r.cfg.FormerMemory, name)
		if _, err := os.Lstat(former); err == nil {
			return former
		}
	}
	onDisk := filepath.Join(r.cfg.Dir, name)
	if r.cfg.Memory == "" {
		return onDisk
	}
	if _, err := os.Lstat(onDisk); err == nil {
		return onDisk
	}
	return filepath.Join(r.cfg.Memory, name)
}

// makeDirs checks and creates Config.Dir and Config.Memory.
func (r *Runner) makeDirs() error {
	for _, dir := range []string{r.cfg.Dir, r.cfg.Memory} {
		if dir == "" {
			continue
		}
		if !filepath.IsAbs(dir) || len(dir) > MaxDir {
			return fmt.Errorf("runtime dir %q: must be absolute and at most %d bytes", dir, MaxDir)
		}
		if err := os.MkdirAll(dir, 0o711); err != nil {
			return fmt.Errorf("runtime dir: %w", err)
		}
	}
	return nil
}

// diskLink is a link from Config.Memory to Config.Dir. If it dangles, the slave that owned the
// directory in memory has been removed, or it has a mount namespace of its own. A running slave
// therefore also locks the directory.
const diskLink = ".disk"

// openMemory writes diskLink, and removes the directories in memory of slaves that have been
// removed.
func (r *Runner) openMemory() error {
	if r.cfg.Memory == "" {
		return nil
	}
	lock, err := osfile.OpenDirLock(r.cfg.Memory)
	if err != nil {
		return fmt.Errorf("runtime dir: %w", err)
	}
	r.memoryLock = lock
	if err := osfile.TryLockShared(lock); err != nil {
		return fmt.Errorf("runtime dir %s: %w", r.cfg.Memory, err)
	}
	link := filepath.Join(r.cfg.Memory, diskLink)
	if to, err := os.Readlink(link); err != nil || to != r.cfg.Dir {
		_ = os.Remove(link)
		if err := os.Symlink(r.cfg.Dir, link); err != nil {
			return fmt.Errorf("runtime dir: %w", err)
		}
	}
	parent := filepath.Dir(r.cfg.Memory)
	others, _ := os.ReadDir(parent)
	for _, other := range others {
		dir := filepath.Join(parent, other.Name())
		to, err := os.Readlink(filepath.Join(dir, diskLink))
		if err != nil || !filepath.IsAbs(to) {
			continue
		}
		if _, err = os.Lstat(to); errors.Is(err, fs.ErrNotExist) && !anyNeeded(dir) {
			removeUnlocked(dir)
		}
	}
	return nil
}

func removeUnlocked(dir string) {
	lock, err := osfile.OpenDirLock(dir)
	if err != nil {
		return
	}
	defer lock.Close()
	if osfile.TryLock(lock) == nil {
		_ = os.RemoveAll(dir)
		_ = osfile.Unlock(lock) // the directory may remain, and a forked child may have the descriptor
	}
}

// keepOwnerless is how long an exit record outlasts a slave that seems removed. That slave may only have
// stopped, and without the record it would report a finished task as lost.
const keepOwnerless = 7 * 24 * time.Hour

// anyNeeded reports whether a container below dir may still be running, or has ended recently.
func anyNeeded(dir string) bool {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		dir := filepath.Join(dir, e.Name())
		if info, err := os.Stat(runPath(dir)); err == nil && time.Since(info.ModTime()) < keepOwnerless {
			return true
		}
		var first proctree.ID
		if err := readRecord(dir, processKind, &first); err == nil && first.Alive() || errors.Is(err, errDamaged) {
			return true
		}
	}
	return err != nil
}

// closeMemory removes Config.Memory if it holds no container.
func (r *Runner) closeMemory() {
	if r.cfg.Memory == "" {
		return
	}
	if r.memoryLock != nil {
		_ = osfile.Unlock(r.memoryLock)
		_ = r.memoryLock.Close()
	}
	if found, err := listContainers(r.cfg.Memory); err == nil && len(found) == 0 {
		_ = os.Remove(filepath.Join(r.cfg.Memory, diskLink))
		_ = os.Remove(r.cfg.Memory)
		_ = os.Remove(filepath.Dir(r.cfg.Memory)) // fails while other slaves use it
	}
}

// listAll returns the directories of all containers, with their launch records.
func (r *Runner) listAll() (map[string]launchRecord, error) {
	found, err := listContainers(r.cfg.Dir)
	if err != nil || r.cfg.Memory == "" {
		return found, err
	}
	inMemory, err := listContainers(r.cfg.Memory)
	for dir, o := range inMemory {
		if found == nil {
			found = map[string]launchRecord{}
		}
		found[dir] = o
	}
	return found, err
}

// newDir returns the directory for a container that is being started, perhaps for the second time.
// It is in memory only if the spec is small and the file system has room. An existing one is kept.
func (r *Runner) newDir(spec *isolation.Spec) string {
	dir := r.dir(spec.Container)
	if filepath.Dir(dir) != r.cfg.Memory || specBytes(spec) <= maxBytesInMemory && hasRoom(r.cfg.Memory) {
		return dir
	}
	if _, err := os.Lstat(dir); err == nil {
		return dir
	}
	return filepath.Join(r.cfg.Dir, filepath.Base(dir))
}

// maxBytesInMemory is the largest spec, in bytes, whose files are kept in memory.
const maxBytesInMemory = 64 << 10

// specBytes returns the size in bytes of the fields of a spec that can be large.
func specBytes(spec *isolation.Spec) int {
	n := len(spec.Data)
	for _, v := range spec.Environment {
		n += len(v.Name) + len(v.Value)
	}
	for _, v := range spec.Volumes {
		n += len(v.Secret)
	}
	if c := spec.Command; c != nil {
		n += len(c.Value)
		for _, a := range c.Arguments {
			n += len(a)
		}
		for _, v := range c.Environment {
			n += len(v.Name) + len(v.Value)
		}
		for _, u := range c.URIs {
			n += len(u.Value)
		}
	}
	return n
}
