package volumes

import (
	"archive/tar"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/meros-project/meros/internal/base/osfile"
	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/isolation/unpack"
	"github.com/meros-project/meros/slave/internal/reply"
)

func (s *Set) incomingVolumes() string { return filepath.Join(s.env.WorkDir(), "volumes", "incoming") }

// restoreVolume replaces a volume's content with a tar archive. The archive is unpacked where no task
// can reach it, and takes the volume's place in one step once it is on disk. With the parameter
// "numeric-owner" the names of owners are ignored.
func (s *Set) restoreVolume(w http.ResponseWriter, r *http.Request, c *volumeCopy) error {
	refuse := func(status int, err error) error {
		return reply.Error(status, fmt.Sprintf("the volume is unchanged: %v", err))
	}
	var before os.FileInfo
	var incoming string
	err := errors.Join(MakeDir(c.dir), os.MkdirAll(s.incomingVolumes(), 0o700))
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
		s.env.Collect()
	}()
	conn, fresh := patientConn{w, r}, filepath.Join(incoming, "volume")
	var omitted volumetar.Omitted
	if err := s.unpackVolume(conn, fresh, c.size, &omitted); err != nil {
		return refuse(http.StatusUnprocessableEntity, err)
	}
	_ = conn.extend(time.Time{}) // the disk may take long
	if err := errors.Join(syncTree(fresh), conn.extend(time.Now().Add(volumeSilence))); err != nil {
		return refuse(http.StatusInternalServerError, err)
	}
	s.env.Launches.Lock() // no container is given the volume meanwhile
	if now, gone := os.Lstat(c.dir); gone != nil || !os.SameFile(before, now) {
		err = errors.New("it was deleted meanwhile")
	} else if c.launched.Load() {
		err = errors.New("a task has started on it meanwhile")
	} else {
		err = replaceDir(fresh, c.dir)
	}
	s.env.Launches.Unlock()
	if err != nil {
		return refuse(http.StatusConflict, err)
	}
	// A move destroys the source after this answer. The parents may be as new as the volume.
	for dir := filepath.Dir(c.dir); len(dir) > len(s.env.WorkDir()); dir = filepath.Dir(dir) {
		if err := osfile.SyncDir(dir); err != nil {
			return reply.Error(http.StatusInternalServerError, fmt.Sprintf("the volume was replaced, but may not be on disk: %v", err))
		}
	}
	s.full.forget(time.Now(), c.dir)
	if warning := omitted.Warning(); warning != "" {
		w.Header().Set("Meros-Warning", warning)
	}
	reply.JSON(w, struct{}{})
	return nil
}

func (s *Set) unpackVolume(conn patientConn, dir string, size int64, omitted *volumetar.Omitted) error {
	if err := MakeDir(dir); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var written, checked int64
	reserve := func(n int64) error {
		written += n
		if written > checked {
			checked = written + 4<<20
			if space, minFree := s.env.Space(); space.Usable() < minFree {
				return errors.New("the slave's disk is full: a restore needs room beside the old data")
			}
		}
		return nil
	}
	body, err := volumetar.CheckStart(conn)
	if err != nil {
		return err
	}
	o := unpack.Options{Rootfs: true, Volume: true, Reserve: reserve, OmittedAttribute: omitted.Add,
		MaxBytes: size, MaxEntries: volumetar.MaxEntries(size)}
	if !conn.r.URL.Query().Has("numeric-owner") {
		o.Owner = ownersByName()
	}
	if err := unpack.Tar(conn.r.Context(), root, body, o); err != nil {
		return err
	}
	// The sender may still report a failure, by breaking off the request.
	return volumetar.CheckEnd(body)
}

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
