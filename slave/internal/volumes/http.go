package volumes

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/meros-project/meros/internal/auth/callerslots"
	"github.com/meros-project/meros/internal/base/frameworknames"
	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/internal/storage/volumetar"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/offer/resource"
	"github.com/meros-project/meros/slave/internal/reply"
)

const (
	maxVolumeCopies = 32              // saves and restores at once
	volumeSilence   = 5 * time.Minute // of a client that saves or restores
	volumeMeasuring = 3 * time.Second // for all volumes of one list
)

var errNoView = reply.Error(http.StatusServiceUnavailable, "the slave is not running")

// A volumeCopy is a save or a restore in progress.
type volumeCopy struct {
	volume   *resource.Resource
	dir      string
	before   fs.FileInfo  // of dir, when a restore began; nil if it had vanished
	size     int64        // of the volume, in bytes
	user     offer.TaskID // a task that had the volume when the copy began
	restore  bool
	launched atomic.Bool // a container has been given the volume since
}

type volumeCopies struct {
	mu      sync.Mutex
	open    []*volumeCopy
	callers callerslots.Counter

	measuring sync.Mutex // lets one list at a time walk the disk
}

// add reports false for a second restore of one volume, which bounds the disk that restores take.
func (c *volumeCopies) add(v *volumeCopy) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v.restore && slices.ContainsFunc(c.open, func(o *volumeCopy) bool { return o.restore && o.dir == v.dir }) {
		return false
	}
	c.open = append(c.open, v)
	return true
}

func (c *volumeCopies) remove(v *volumeCopy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = slices.DeleteFunc(c.open, func(o *volumeCopy) bool { return o == v })
}

// noteLaunch tells the copies in progress that a container is given the volume in dir.
func (s *Set) noteLaunch(dir string) {
	c := &s.copies
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, v := range c.open {
		if v.dir == dir {
			v.launched.Store(true)
		}
	}
}

// volumeRight returns what the caller needs in order to read or replace a volume's data. Whoever may
// write an app can already do both through its tasks. A volume's creator chooses its ID, so the
// caller must have the role too.
func volumeRight(ctx context.Context, role, id string) (access.Action, access.Object) {
	ofRole := access.Object{Role: role, Name: id}
	if app := frameworknames.AppOfVolume(id); app != "" && !access.Can(ctx, access.Reserve, ofRole) && access.Can(ctx, access.Subscribe, ofRole) {
		return access.WriteApp, access.Object{Name: app}
	}
	return access.Reserve, ofRole
}

// volumeUser returns a task or an executor that has a volume, or "".
func volumeUser(v *slavecore.View, r *resource.Resource) offer.TaskID {
	has := func(role string, held resource.Resources, borrowed []offer.Volume) bool {
		return slices.ContainsFunc(held, func(h resource.Resource) bool { return isVolume(&h, r.Role(), r.Volume.ID) }) ||
			role == r.Role() && slices.ContainsFunc(borrowed, func(b offer.Volume) bool { return b.Persistent == r.Volume.ID })
	}
	for _, f := range v.Frameworks {
		for _, t := range f.Tasks {
			if !t.State.Terminal() && has(t.Role, t.Resources, t.Volumes) {
				return t.ID
			}
		}
		for _, e := range f.Executors {
			if has(e.Role, e.Resources, e.Volumes) {
				return offer.TaskID(e.ID)
			}
		}
	}
	return ""
}

func isVolume(r *resource.Resource, role, id string) bool {
	return r.Volume != nil && r.Volume.ID == id && r.Role() == role
}

// ServeList answers with the volumes that the caller may copy, or with the one that the parameter
// "id" names. The bytes in a volume's files are left out if there was no time to add them up.
// The parameter "trash" adds the entries of the trash, or the one that it names, and the volumes that
// were left behind. The parameter "missing" adds the IDs of the volumes whose directories have vanished.
func (s *Set) ServeList(w http.ResponseWriter, r *http.Request) {
	type row struct {
		ID    string       `json:"id"`
		Role  string       `json:"role"`
		Task  offer.TaskID `json:"task,omitempty"`
		Bytes *int64       `json:"bytes,omitempty"`
	}
	v := s.env.View(r.Context())
	if v == nil {
		reply.Fail(w, errNoView)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), volumeMeasuring)
	defer cancel()
	rows, only := []row{}, r.URL.Query().Get("id")
	for _, volume := range v.Slave.Resources.Volumes() {
		out := row{ID: volume.Volume.ID, Role: volume.Role(), Task: volumeUser(v, &volume)}
		a, o := volumeRight(r.Context(), out.Role, out.ID)
		// A framework of the role is offered the volume anyway, and asks before it resizes it.
		asksAsFramework := only == out.ID && access.Can(r.Context(), access.Subscribe, access.Object{Role: out.Role})
		if only != "" && only != out.ID || !asksAsFramework && !access.Can(r.Context(), a, o) {
			continue
		}
		if dir, err := s.Dir(&volume); err == nil {
			s.copies.measuring.Lock() // not around the checks above, which may ask a master
			sum, err := measureVolume(ctx, dir)
			s.copies.measuring.Unlock()
			if err == nil {
				out.Bytes = &sum
			}
		}
		rows = append(rows, out)
	}

	answer := map[string]any{"volumes": rows, "keeps_attributes": volumetar.KeepsAttributes}
	if s.env.Keep > 0 {
		answer["trash_seconds"] = int64(math.Ceil(s.env.Keep.Seconds()))
		answer["trash_room"] = s.trashRoom(r.Context())
	}
	if r.URL.Query().Has("trash") {
		answer["trash"] = s.listTrash(r.Context(), r.URL.Query().Get("trash"))
		answer["left_behind"] = s.listLeftBehind(r.Context(), v)
		answer["trash_hidden"] = !seesTrash(r.Context())
		if seesTrash(r.Context()) {
			answer["trash_lost_until"] = s.trashLostUntil()
		}
	}
	if r.URL.Query().Has("missing") {
		answer["missing"] = s.listVanished(r.Context(), v)
	}
	httpjson.Reply(w, http.StatusOK, answer)
}

// listVanished returns the IDs of the vanished volumes that the caller may copy.
func (s *Set) listVanished(ctx context.Context, v *slavecore.View) []string {
	ids := []string{}
	for _, volume := range v.Slave.Resources.Volumes() {
		if s.CheckPresent(&volume) == nil {
			continue
		}
		if a, o := volumeRight(ctx, volume.Role(), volume.Volume.ID); access.Can(ctx, a, o) {
			ids = append(ids, volume.Volume.ID)
		}
	}
	return ids
}

// checkParameters refuses a parameter that would be ignored, such as one that asks for a dry run.
func checkParameters(r *http.Request, allowed ...string) error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return reply.Error(http.StatusBadRequest, fmt.Sprintf("query: %.200v", err))
	}
	for name, values := range query {
		if !slices.Contains(allowed, name) || len(values) > 1 {
			return reply.Error(http.StatusBadRequest, fmt.Sprintf("parameter %.40q: is unknown or repeated (allowed once each: %s)", name, strings.Join(allowed, ", ")))
		}
	}
	return nil
}

// SaveHandler serves a volume as a tar archive.
func (s *Set) SaveHandler() http.HandlerFunc { return s.copiesVolume(s.saveVolume) }

// RestoreHandler replaces a volume's content with a tar archive.
func (s *Set) RestoreHandler() http.HandlerFunc { return s.copiesVolume(s.restoreVolume) }

// copiesVolume serves a request about the volume that the parameters "role" and "id" name.
func (s *Set) copiesVolume(serve func(http.ResponseWriter, *http.Request, *volumeCopy) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		role, id := r.URL.Query().Get("role"), r.URL.Query().Get("id")
		if a, o := volumeRight(r.Context(), role, id); !access.Allow(w, r, a, o) {
			return
		}
		access.Annotate(r.Context(), "volume", fmt.Sprintf("%.255s", id))
		release, err := s.copies.callers.Take(r.Context(), "copies of volumes", maxVolumeCopies)
		if err != nil {
			reply.Fail(w, reply.Error(http.StatusTooManyRequests, err.Error()))
			return
		}
		defer release()
		missing := reply.Error(http.StatusNotFound, fmt.Sprintf("volume %.255q of role %.255q is not on this slave", id, role))
		dir, err := s.dirOf(role, id)
		if err != nil {
			reply.Fail(w, missing)
			return
		}
		// Watch for launches before asking the core, so that none falls between the two.
		c := &volumeCopy{dir: dir, restore: r.Method == http.MethodPut || r.Method == http.MethodPost}
		if !s.copies.add(c) {
			reply.Fail(w, reply.Error(http.StatusConflict, "another restore of this volume is in progress"))
			return
		}
		defer s.copies.remove(c)
		v := s.env.View(r.Context())
		if v == nil {
			reply.Fail(w, errNoView)
			return
		}
		n := slices.IndexFunc(v.Slave.Resources, func(r resource.Resource) bool { return isVolume(&r, role, id) })
		if n < 0 {
			reply.Fail(w, missing)
			return
		}
		c.volume = &v.Slave.Resources[n]
		c.size = sizeInBytes(c.volume.Scalar)
		c.user = volumeUser(v, c.volume)
		if c.user != "" && (c.restore || r.URL.Query().Has("idle")) {
			err = reply.Error(http.StatusConflict, fmt.Sprintf("task %s uses the volume", c.user))
		} else {
			err = serve(w, r, c)
		}
		if err != nil {
			reply.Fail(w, err)
		}
	}
}

// A patientConn is a request's body and its response, with a deadline for each call instead of the
// server's for the whole.
type patientConn struct {
	w http.ResponseWriter
	r *http.Request
}

func (c patientConn) extend(deadline time.Time) error {
	control := http.NewResponseController(c.w)
	_, _ = control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline) // a mounted handler may have none
	return c.r.Context().Err()
}

func (c patientConn) Read(b []byte) (int, error)  { return c.do(c.r.Body.Read, b) }
func (c patientConn) Write(b []byte) (int, error) { return c.do(c.w.Write, b) }

func (c patientConn) do(call func([]byte) (int, error), b []byte) (int, error) {
	if err := c.extend(time.Now().Add(volumeSilence)); err != nil {
		return 0, err
	}
	return call(b)
}
