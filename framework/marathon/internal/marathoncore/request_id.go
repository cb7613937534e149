package marathoncore

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	marathontypes "github.com/meros-project/meros/framework/marathon/core"
	"github.com/meros-project/meros/framework/marathon/spec"
	"github.com/meros-project/meros/internal/core/appid"
	"github.com/meros-project/meros/offer"
)

// resolveID adds a missing leading slash to a request's ID, and checks it. It cleans nothing else up,
// because the result would name something else: /tenants/.. would be the root.
func (c *Core) resolveID(h *change) *spec.Error {
	r := &h.ask.Request
	if r.ID == "" && r.Do == marathontypes.DeleteGroup {
		return spec.Invalid("/id", "is empty, must name the group to delete")
	}
	if r.ID == "" || r.Do == marathontypes.Cancel {
		return nil
	}

	r.ID = "/" + strings.TrimPrefix(r.ID, "/")
	canonical, unusual := appid.Canonical(r.ID, "/")
	if canonical == r.ID {
		return nil
	}
	if err := h.claim(r.ID); err != nil { // before the answer can say what exists
		return err
	}
	if c.namesStored(r) {
		return nil
	}

	if err := checkStorable(r.ID); err != nil {
		return spec.Invalid("/id", "is %.80q, %v", r.ID, err)
	}
	h.reader.Warnings = append(h.reader.Warnings, fmt.Sprintf("/id: the REST API would refuse it: %v", unusual))
	return nil
}

// namesStored reports whether a request is about something that was accepted under other rules.
func (c *Core) namesStored(r *marathontypes.Request) bool {
	switch r.Do {
	case marathontypes.CreateGroup, marathontypes.PutGroup, marathontypes.PatchGroup, marathontypes.DeleteGroup: // /tenants/ would select all of /tenants
		return !strings.HasSuffix(r.ID, "/") && c.isGroup(nil, r.ID)
	}
	return c.latest(r.ID).def != nil
}

// checkStorable refuses an absolute ID that is ambiguous, or that the store or a task's ID cannot hold.
func checkStorable(id string) error {
	for name := range strings.SplitSeq(id[1:], "/") {
		if name == "" || name == "." || name == ".." {
			return errors.New(`must have no name that is empty, "." or ".."`)
		}
	}
	if strings.Contains(id, "@") || !utf8.ValidString(id) { // an @ separates the parts of a stored key
		return errors.New("must be UTF-8 without @")
	}
	if err := offer.ValidateID("task ID", appid.Safe(id)+"."+offer.UUID{}.String()); err != nil {
		return fmt.Errorf("must fit into the IDs of its tasks: %w", err)
	}
	return nil
}
