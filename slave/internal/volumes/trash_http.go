package volumes

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/meros-project/meros/internal/base/httpjson"
	"github.com/meros-project/meros/offer/access"
	"github.com/meros-project/meros/slave/internal/reply"
)

// maxEntriesListed is how many of the newest entries a list has.
const maxEntriesListed = 10_000

type entryRow struct {
	ID string `json:"entry"`
	entryRecord
	Bytes  *int64 `json:"used_bytes,omitempty"`
	Copied bool   `json:"copied,omitempty"`
}

func seesTrash(ctx context.Context) bool {
	return access.Can(ctx, access.ManageSlaves, access.Object{})
}

// listTrash returns the entries that the caller may see, newest first, or the one with an ID.
func (s *Set) listTrash(ctx context.Context, only string) []entryRow {
	rows := []entryRow{}
	if !seesTrash(ctx) {
		return rows
	}
	for _, e := range slices.Backward(s.trash.matching(func(e *entry) bool { return only == "" || only == e.id() })) {
		if len(rows) < maxEntriesListed && access.Can(ctx, access.Reserve, access.Object{Role: e.Role}) {
			rows = append(rows, entryRow{e.id(), e.entryRecord, s.trash.measuredBytes(e), e.copied.Load()})
		}
	}
	return rows
}

func (t *trash) measuredBytes(e *entry) *int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.use == nil {
		return nil
	}
	return &e.use.bytes
}

func callerOf(r *http.Request) slog.Attr {
	p, _ := access.PrincipalFrom(r.Context())
	return slog.Group("", "caller", p.Name, "remote", r.RemoteAddr)
}

func errNoEntry(id string) error {
	return reply.Error(http.StatusNotFound, fmt.Sprintf("entry %.80q: is not in this slave's trash (allowed: a whole ID, as meros volumes lists it)", id))
}

// withEntry serves a request about the entry that the parameter "entry" names. Only operators may send
// one, because the name of a role or an app may have passed to another tenant.
func (s *Set) withEntry(serve func(http.ResponseWriter, *http.Request, *entry) error, parameters ...string) http.HandlerFunc {
	parameters = append(parameters, "entry")
	return func(w http.ResponseWriter, r *http.Request) {
		if !access.Allow(w, r, access.ManageSlaves, access.Object{}) {
			return
		}
		id := r.URL.Query().Get("entry")
		found := s.trash.matching(func(e *entry) bool { return e.id() == id })

		err := checkParameters(r, parameters...)
		switch {
		case err != nil:
		case r.ContentLength != 0:
			err = reply.Error(http.StatusBadRequest, "the request has a body (allowed: parameters only)")
		case len(found) == 0:
			err = errNoEntry(id)
		case access.Allow(w, r, access.Reserve, access.Object{Role: found[0].Role}):
			access.Annotate(r.Context(), "entry", id)
			err = serve(w, r, found[0])
		}
		if err != nil {
			reply.Fail(w, err)
		}
	}
}

// PurgeHandler erases an entry.
func (s *Set) PurgeHandler() http.HandlerFunc {
	return s.withEntry(func(w http.ResponseWriter, r *http.Request, e *entry) error {
		if !s.purge(e, "an operator asked", callerOf(r)) {
			return errNoEntry(e.id())
		}
		httpjson.Reply(w, http.StatusOK, struct{}{})
		return nil
	})
}

// SaveEntryHandler serves an entry as a tar archive.
func (s *Set) SaveEntryHandler() http.HandlerFunc { return s.withEntry(s.saveEntry) }

func (s *Set) saveEntry(w http.ResponseWriter, r *http.Request, e *entry) error {
	release, err := s.copies.callers.Take(r.Context(), "copies of volumes", maxVolumeCopies)
	if err != nil {
		return reply.Error(http.StatusTooManyRequests, err.Error())
	}
	defer release()

	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	c := &volumeCopy{dir: e.data(), size: sizeInBytes(e.Size)}
	done := s.trash.addReader(e, c, func() { // an open file keeps its blocks, so a stalled write must end too
		cancel()
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now())
	})
	defer done()

	if err := e.markCopied(); err != nil { // a failing disk must not keep its data from being saved
		s.env.Log.Warn("failed to record that a trash entry is being copied", "entry", e.id(), "err", err)
	}
	return s.saveVolume(w, r.WithContext(ctx), c)
}

func (t *trash) addReader(e *entry, c *volumeCopy, abort func()) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if e.readers == nil {
		e.readers = map[*volumeCopy]func(){}
	}
	e.readers[c] = abort
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(e.readers, c)
	}
}

// RecoverHandler makes an entry the content of a volume, by renames.
func (s *Set) RecoverHandler() http.HandlerFunc {
	return s.withEntry(func(w http.ResponseWriter, r *http.Request, e *entry) error {
		s.copiesVolume(func(w http.ResponseWriter, r *http.Request, c *volumeCopy) error {
			return s.recoverEntry(patientConn{w, r}, c, e)
		})(w, r)
		return nil
	}, "role", "id")
}

func (s *Set) recoverEntry(conn patientConn, c *volumeCopy, e *entry) error {
	if e.Role != "" && e.Role != c.volume.Role() {
		return errUnchanged(http.StatusConflict, fmt.Errorf("the entry has the role %q (allowed: the volume's, %q)", e.Role, c.volume.Role()))
	}
	if e.Size > c.volume.Scalar {
		used, err := measureVolume(conn.r.Context(), e.data()) // the sweep may not have got to it
		if err != nil {
			return errUnchanged(http.StatusConflict, fmt.Errorf("measure the entry, which is of a larger volume (%v MiB): %w", e.Size, err))
		}
		if used > c.size {
			return errUnchanged(http.StatusConflict, fmt.Errorf("the entry has %d bytes (allowed: the volume's %v MiB)", used, c.volume.Scalar))
		}
	}
	if err := s.noteDir(c); err != nil {
		return errUnchanged(http.StatusInternalServerError, err)
	}
	if !s.trash.take(e) {
		return errNoEntry(e.id())
	}

	err := s.replaceContent(conn, c, e.data(), e.id())
	if err == nil {
		s.removeEntry(e)
	} else if empty, _ := isEmptyVolume(e.data()); !empty {
		s.trash.add(e)
	}
	return err
}
