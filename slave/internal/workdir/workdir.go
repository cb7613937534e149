// Package workdir is the slave's work directory: its layout and lock, the space on its disk, and the
// names derived from it that keep apart the slaves of one host.
//
// # The short path of a sandbox
//
// On the host the short path is a symbolic link, which tar and find follow only if "/." is
// appended. Images and Slurm jobs get no short path.
package workdir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/nodedir"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/base/proctree"
	"github.com/meros-project/meros/internal/base/retry"
	"github.com/meros-project/meros/internal/base/taskdir"
)

// A Dir is the slave's WorkDir while this process holds its lock:
//
//	lock                                          the process that holds the directory
//	meta/journal                                  what the slave must remember
//	meta/journal.end                              how much of the journal is flushed
//	meta/reservations                             a backup of the slave's ID, reservations and volumes
//	meta/*.gone                                   those three, of a gone slave whose host was readmitted
//	meta/instance                                 the name of its cgroups during this boot
//	meta/port                                     the free port that it took last
//	meta/volumes/ROLE/VOLUME                      an empty file for each volume that may hold data
//	meta/history/...                              records of ended tasks
//	slaves/SLAVE/frameworks/F/tasks/T             sandboxes of tasks,
//	slaves/SLAVE/frameworks/F/executors/E         of executors,
//	slaves/SLAVE/frameworks/F/old/...             and of earlier runs under the same id
//	slaves/.deleted/...                           and those that are being deleted
//	volumes/roles/ROLE/VOLUME                     persistent volumes,
//	volumes/incoming/...                          those that are being restored,
//	volumes/trash/ENTRY/{entry.json,data,copied}  their destroyed or replaced content, while it is kept
//	volumes/deleted/...                           and while it is erased
//	volumes/trash-lost-until                      an empty file, dated like the newest content not kept
//	links/...                                     short names of sandboxes, as far as they are not in /run
//	gpus/...                                      which task has which GPU
//	run/...                                       supervisors and sockets, as far as they are not in memory
type Dir struct {
	Path string
	lock *os.File
}

// Open creates the work directory and locks it for this process.
func Open(ctx context.Context, dir string) (*Dir, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("slave: WorkDir: %w", err)
	}
	if err := nodedir.CheckSlave(dir); err != nil {
		return nil, fmt.Errorf("slave: WorkDir: %w", err)
	}
	// Tasks of other users must be able to reach their sandbox, but not to look around.
	taskdir.AdmitTasks(dir)
	if err := MakeDirs(dir); err != nil {
		return nil, fmt.Errorf("slave: WorkDir: %w", err)
	}
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("slave: WorkDir: %w", err)
	}
	if err := takeLock(ctx, f); err != nil {
		holder, _ := os.ReadFile(path)
		_ = f.Close()
		if errors.Is(err, osfile.ErrLocked) {
			return nil, fmt.Errorf("slave: WorkDir %s is in use by process %s (allowed: one slave per directory)", dir, strings.TrimSpace(string(holder)))
		}
		return nil, fmt.Errorf("slave: WorkDir: lock %s: %w", path, err)
	}
	d := &Dir{Path: dir, lock: f}
	d.tightenModes()
	pid := strconv.Itoa(os.Getpid()) + "\n"
	if _, err = f.WriteAt([]byte(pid), 0); err == nil { // in place: the disk may be full
		err = f.Truncate(int64(len(pid)))
	}
	if err == nil {
		err = os.MkdirAll(filepath.Join(dir, "meta"), 0o700)
	}
	if err == nil {
		err = MakeDirs(filepath.Join(dir, "volumes")) // must exist now, so that it is hidden from every container
	}
	if err != nil {
		_ = d.Close()
		return nil, fmt.Errorf("slave: WorkDir: %w", err)
	}
	return d, nil
}

// tightenModes takes back the access that a volume's fsGroup gives to a group. It leaves the content
// of sandboxes and volumes alone, whose modes are the tasks' own.
func (d *Dir) tightenModes() {
	tighten := func(allowed fs.FileMode, patterns ...string) {
		for _, pattern := range patterns {
			names, _ := fs.Glob(os.DirFS(d.Path), pattern)
			for _, name := range names {
				osfile.Tighten(filepath.Join(d.Path, name), allowed)
			}
		}
	}
	const framework = "slaves/[^.]*/frameworks/*"
	tighten(0o700, "meta", "images", "fetched", "gpus", "slaves/.deleted", "volumes/incoming", "volumes/deleted", "volumes/trash")
	tighten(0o711, ".", "links", "volumes", "volumes/roles", "slaves", "slaves/*", "slaves/[^.]*/frameworks", framework, framework+"/*")
	tighten(0o755, "discovery")
	tighten(0o644, "lock", "discovery/*.*")
	tighten(0o600, "meta/files.key", "private-ports.json")
}

// takeLock locks the file. If a slave is killed between fork and exec, its child holds the lock
// until the exec. So takeLock waits briefly if the recorded holder is dead.
func takeLock(ctx context.Context, f *os.File) error {
	for range 400 {
		err := osfile.TryLock(f)
		if !errors.Is(err, osfile.ErrLocked) {
			return err
		}
		b := make([]byte, 32)
		n, _ := f.ReadAt(b, 0)
		pid, _ := strconv.Atoi(strings.TrimSpace(string(b[:n])))
		if _, err := proctree.Identify(pid); pid > 0 && err == nil {
			return osfile.ErrLocked
		}
		retry.Sleep(ctx, 5*time.Millisecond)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return osfile.ErrLocked
}

// Journal returns the journal's path.
func (d *Dir) Journal() string { return filepath.Join(d.Path, "meta", "journal") }

// Reservations returns the path of the backup of reservations.
func (d *Dir) Reservations() string { return filepath.Join(d.Path, "meta", "reservations") }

// RetireJournal renames the files that have the slave's ID. The journal goes last, so that a crash
// leaves either the old slave or none.
func (d *Dir) RetireJournal() error {
	for _, path := range []string{d.Reservations(), d.Journal() + ".end", d.Journal()} {
		if err := os.Rename(path, path+".gone"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return osfile.SyncDir(filepath.Dir(d.Journal()))
}

// History returns the directory with the records of ended tasks.
func (d *Dir) History() string { return filepath.Join(d.Path, "meta", "history") }

// RunningTime returns the path of the file that counts how long slaves have run.
func (d *Dir) RunningTime() string { return filepath.Join(d.Path, "meta", "running-time") }

// Close unlocks the directory. The lock file stays, because another process may have opened it.
func (d *Dir) Close() error {
	return errors.Join(osfile.Unlock(d.lock), d.lock.Close())
}

// MakeDirs creates a directory and its missing parents with mode 0711, whatever the umask.
func MakeDirs(dir string) error {
	err := os.Mkdir(dir, 0o711)
	if errors.Is(err, fs.ErrNotExist) {
		if err = MakeDirs(filepath.Dir(dir)); err == nil {
			err = os.Mkdir(dir, 0o711)
		}
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err == nil {
		err = os.Chmod(dir, 0o711)
	}
	return err
}

// MoveDir renames a directory that a task may have made read-only. Without root, moving it to
// another parent needs the right to write to it.
func MoveDir(from, to string) error {
	err := os.Rename(from, to)
	if errors.Is(err, fs.ErrPermission) {
		if st, _ := os.Lstat(from); st != nil && st.IsDir() && os.Chmod(from, 0o700) == nil {
			return os.Rename(from, to)
		}
	}
	return err
}
