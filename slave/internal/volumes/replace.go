package volumes

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/slave/internal/reply"
	"github.com/meros-project/meros/slave/internal/workdir"
)

// A replacement has the inodes of a volume's new and old content, by which the next run can tell whether
// they were exchanged. The new content comes from the entry Source, or else from an upload.
type replacement struct {
	New    uint64 `json:"new_inode"`
	Old    uint64 `json:"old_inode"`
	Source string `json:"source,omitempty"`
}

func errUnchanged(status int, cause error) error {
	return reply.Error(status, fmt.Sprintf("the volume is unchanged: %v", cause))
}

// replaceContent puts the directory fresh in a volume's place, and answers the request. source is the
// ID of the entry that fresh belongs to, or "" for an upload.
//
// The directory is first moved into a new entry, and then exchanged with the volume. The old content
// is therefore either the volume or in the trash, whenever the slave may crash.
func (s *Set) replaceContent(conn patientConn, c *volumeCopy, fresh, source string) error {
	e, err := s.stageReplacement(c, fresh, source)
	status := http.StatusInternalServerError
	if err == nil {
		status = http.StatusConflict
		err = s.exchange(c, e.data())
	}
	if err != nil {
		if s.undoReplacement(e) {
			s.removeEntry(e)
		} else {
			s.trash.add(e)
		}
		return errUnchanged(status, err)
	}
	s.full.forget(time.Now(), c.dir)

	// A move destroys the source after this answer. The parents may be as new as the volume.
	unflushed := s.syncParents(c.dir)
	s.mark(c.dir)
	e.Pending = replacement{}
	if unflushed == nil {
		_ = e.storeDurably() // otherwise the inodes tell the next run
	}
	if s.worthKeeping(e.data()) {
		s.keepEntry(e)
		conn.w.Header().Set("Meros-Trash-Entry", e.id())
	} else {
		s.recordErasure(e.data())
		s.removeEntry(e)
	}
	s.env.Log.Info("replaced a volume's content", "volume", e.Volume, "role", e.Role, "from", source, callerOf(conn.r))

	if unflushed != nil {
		return reply.Error(http.StatusInternalServerError, fmt.Sprintf("the volume was replaced, but may not be on disk: %v", unflushed))
	}
	httpjson.Reply(conn.w, http.StatusOK, struct{}{})
	return nil
}

// stageReplacement records a replacement, and moves the new content into the entry for the old.
func (s *Set) stageReplacement(c *volumeCopy, fresh, source string) (*entry, error) {
	e, err := s.newEntry(c.volume, "replaced")
	if err != nil {
		return e, err
	}
	e.Pending = replacement{New: inodeOf(fresh), Old: inodeOf(c.dir), Source: source}
	if err := errors.Join(e.storeDurably(), s.syncParents(e.dir)); err != nil {
		return e, err
	}
	return e, workdir.MoveDir(fresh, e.data())
}

func (s *Set) exchange(c *volumeCopy, with string) error {
	s.env.Launches.Lock() // no container is given the volume meanwhile
	defer s.env.Launches.Unlock()
	if c.before == nil {
		if !s.hasVanished(c.dir) {
			return errors.New("it was deleted meanwhile, or its directory has returned")
		}
	} else if now, gone := os.Lstat(c.dir); gone != nil || !os.SameFile(c.before, now) {
		return errors.New("it was deleted meanwhile")
	}
	if c.launched.Load() {
		return errors.New("a task has started on it meanwhile")
	}
	return replaceDir(with, c.dir)
}

// awaitsExchange reports whether an earlier run has certainly ended before an entry's exchange.
func (s *Set) awaitsExchange(e *entry) bool {
	dir, err := s.dirOf(e.Role, e.Volume)
	p := e.Pending
	return err == nil && p.New != p.Old && p.New == inodeOf(e.data()) && p.Old == inodeOf(dir)
}

// undoReplacement takes the new content out of an entry whose exchange has not happened. An upload is
// dropped, and another entry's data go back there. It reports whether the entry is empty afterwards.
func (s *Set) undoReplacement(e *entry) bool {
	var err error
	if e.Pending.Source == "" {
		err = s.discard(e.data())
	} else {
		err = workdir.MoveDir(e.data(), filepath.Join(s.trashDir(), filepath.Base(e.Pending.Source), "data"))
	}
	empty, _ := isEmptyVolume(e.data())
	if !empty {
		s.env.Log.Error("failed to undo an unfinished restore; its data stay in the trash", "entry", e.id(), "err", err)
	}
	return empty
}

// inodeOf returns zero if the inode is unknown.
func inodeOf(path string) uint64 {
	info, err := os.Lstat(path)
	if err != nil {
		return 0
	}
	inode, _ := osfile.InodeOf(info)
	return inode.Number
}

func (s *Set) syncParents(path string) error {
	for dir := filepath.Dir(path); len(dir) > len(s.env.WorkDir()); dir = filepath.Dir(dir) {
		if err := osfile.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
