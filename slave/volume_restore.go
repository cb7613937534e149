package slave

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/isolation/unpack"
)

func (s *Slave) incomingVolumes() string { return filepath.Join(s.workDir.dir, "volumes", "incoming") }

// maxVolumeEntries is how many files and directories may be restored into a volume of a size.
func maxVolumeEntries(size int64) int { return int(min(10_000+size>>10, 4_000_000)) }

// restoreVolume replaces a volume's content with a tar archive. The archive is unpacked where no task
// can reach it, and takes the volume's place in one step once it is on disk. With the parameter
// "numeric-owner" the names of owners are ignored.
func (s *Slave) restoreVolume(w http.ResponseWriter, r *http.Request, c *volumeCopy) error {
	refuse := func(status int, err error) error {
		return httpError(status, fmt.Sprintf("the volume is unchanged: %v", err))
	}
	var before os.FileInfo
	var incoming string
	err := errors.Join(makeVolume(c.dir), os.MkdirAll(s.incomingVolumes(), 0o700))
	if err == nil {
		before, err = os.Lstat(c.dir)
	}
	if err == nil {
		incoming, err = os.MkdirTemp(s.incomingVolumes(), "")
	}
	if err != nil {
		return refuse(http.StatusInternalServerError, err)
	}
	defer func() {
		_ = s.discardVolume(incoming) // otherwise at the next start
		s.collector.wake()
	}()
	conn, fresh := patientConn{w, r}, filepath.Join(incoming, "volume")
	if err := s.unpackVolume(conn, fresh, c.size); err != nil {
		return refuse(http.StatusUnprocessableEntity, err)
	}
	_ = conn.extend(time.Time{}) // the disk may take long
	if err := errors.Join(syncTree(fresh), conn.extend(time.Now().Add(volumeSilence))); err != nil {
		return refuse(http.StatusInternalServerError, err)
	}
	s.live.deleting.Lock() // no container is given the volume meanwhile
	if now, gone := os.Lstat(c.dir); gone != nil || !os.SameFile(before, now) {
		err = errors.New("it was deleted meanwhile")
	} else if c.launched.Load() {
		err = errors.New("a task has started on it meanwhile")
	} else {
		err = replaceDir(fresh, c.dir)
	}
	s.live.deleting.Unlock()
	if err != nil {
		return refuse(http.StatusConflict, err)
	}
	// A move destroys the source after this answer. The parents may be as new as the volume.
	for dir := filepath.Dir(c.dir); len(dir) > len(s.workDir.dir); dir = filepath.Dir(dir) {
		if err := osfile.SyncDir(dir); err != nil {
			return httpError(http.StatusInternalServerError, fmt.Sprintf("the volume was replaced, but may not be on disk: %v", err))
		}
	}
	answer(w, struct{}{})
	return nil
}

func (s *Slave) unpackVolume(conn patientConn, dir string, size int64) error {
	if err := makeVolume(dir); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var written, checked int64
	reserve := func(n int64) error {
		if written += n; written > size {
			return fmt.Errorf("the archive holds more than the volume's %.0f MiB: give the volume a larger size first", float64(size)/(1<<20))
		}
		if written > checked {
			checked = written + 4<<20
			if d := s.collector.space(s.workDir.dir); d.usable() < s.cfg.minFree(d) {
				return errors.New("the slave's disk is full: a restore needs room beside the old data")
			}
		}
		return nil
	}
	body := bufio.NewReaderSize(conn, 64<<10)
	// Zeros are an end marker, and also what a crash leaves of a file.
	if head, err := body.Peek(512); err == nil && allZeros(head) {
		return errors.New("the archive has no entries: it begins with zeros")
	} else if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	o := unpack.Options{Rootfs: true, Volume: true, Reserve: reserve, MaxBytes: size + 1<<20, MaxEntries: maxVolumeEntries(size)}
	if !conn.r.URL.Query().Has("numeric-owner") {
		o.Owner = ownersByName()
	}
	if err := unpack.Tar(conn.r.Context(), root, body, o); err != nil {
		return err
	}
	// The sender may still report a failure, by breaking off the request.
	switch rest, err := io.ReadAll(io.LimitReader(body, 1<<20+1)); {
	case err != nil:
		return err
	case !allZeros(rest):
		return errors.New("data follow the end marker: the archive is damaged, or is several archives in one file")
	case len(rest) > 1<<20:
		return errors.New("more than 1 MiB follows the end of the archive")
	}
	return nil
}

func allZeros(b []byte) bool { return len(bytes.TrimLeft(b, "\x00")) == 0 }

// ownersByName prefers an owner's name to its number, as tar does: an account may have another number
// on each host. The IDs of user namespaces have no names.
func ownersByName() func(*tar.Header) (uid, gid int) {
	users, groups := map[string]string{"": ""}, map[string]string{"": ""}
	number := func(known map[string]string, name string, otherwise int, lookUp func() string) int {
		if _, ok := known[name]; !ok && len(known) < 1000 && len(name) <= 256 {
			known[strings.Clone(name)] = lookUp() // name may be part of a large header
		}
		if id, err := strconv.Atoi(known[name]); err == nil {
			return id
		}
		return otherwise
	}
	return func(h *tar.Header) (int, int) {
		return number(users, h.Uname, h.Uid, func() string {
				if u, err := user.Lookup(h.Uname); err == nil {
					return u.Uid
				}
				return ""
			}), number(groups, h.Gname, h.Gid, func() string {
				if g, err := user.LookupGroup(h.Gname); err == nil {
					return g.Gid
				}
				return ""
			})
	}
}
