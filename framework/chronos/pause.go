package chronos

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/framework/chronos/internal/chronoscore"
	"github.com/meros-project/meros/offer/access"
)

// servePatch pauses or resumes a job, and answers with the job. Client, meros jobs and the console
// all use it. A resumed job is still shown as disabled if its schedule has no runs left.
func (c *Chronos) servePatch(w http.ResponseWriter, r *http.Request) error {
	disabled, err := parsePatch(r)
	if err != nil {
		return err
	}
	name := r.PathValue("name")
	var authorized []byte
	if !disabled {
		if authorized, err = c.allowResume(r, name); err != nil {
			return err
		}
	}

	editSpec := func(spec []byte) []byte {
		j, _ := decodeSpec(spec) // it was decoded when it was loaded or submitted
		j.Disabled = disabled
		return encodeSpec(j)
	}
	request := func(id uint64) chronoscore.Event {
		return chronoscore.SetDisabled{ID: id, Name: name, Disabled: disabled, EditSpec: editSpec, IfSpec: authorized}
	}
	if err := c.wait(r, func(done func(error)) { c.ask(c.trackAdd(name, done), request) }); err != nil {
		return err
	}

	j, known := c.Job(name)
	if !known || !c.sees(r, name) {
		w.WriteHeader(http.StatusNoContent)
		return nil
	}
	return answer(w, j)
}

// parsePatch returns the field "disabled" of a request that has no other.
func parsePatch(r *http.Request) (disabled bool, err error) {
	b, err := body(r)
	if err != nil {
		return false, err
	}
	var patch map[string]*bool
	if json.Unmarshal(b, &patch) != nil || len(patch) != 1 || patch["disabled"] == nil {
		return false, malformed("body", fmt.Sprintf(`%.80q: must be {"disabled": true} or {"disabled": false}`, b))
	}
	return *patch["disabled"], nil
}

// allowResume keeps a tenant from enabling a job that the tenant could not have submitted. It returns
// the only definition that may be enabled, or nil if the caller is no tenant.
func (c *Chronos) allowResume(r *http.Request, name string) (spec []byte, err error) {
	c.mu.Lock()
	v, known := c.core.Job(name)
	c.mu.Unlock()
	if !known {
		return nil, &Error{Status: http.StatusNotFound, Field: "name", Message: fmt.Sprintf("%.80q: there is no such job", name)}
	}

	stored, err := decodeSpec(v.Job.Spec)
	if err != nil {
		return nil, err
	}
	if err := c.allowAsStored(r, stored, "disabled", "must stay true"); err != nil {
		return nil, err
	}
	if terms, _ := access.TermsOf(r.Context()); terms.Capped() { // allowAsStored has reported any error
		return v.Job.Spec, nil
	}
	return nil, nil
}
