package masterhttp

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/meros-project/meros/internal/core/taskdefaults"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// admission says whether the policy would deny a task of the caller's own framework. A launch is
// checked only once a slave fits it, so a task that waits would otherwise never learn of a denial.
func (h *handler) admission(w http.ResponseWriter, r *http.Request) {
	var asked struct {
		Framework offer.FrameworkID `json:"framework_id"`
		Task      offer.Task        `json:"task"`
	}
	if !decode(w, r, &asked, `{"framework_id": ..., "task": ...}`) {
		return
	}
	v := h.s.View(r.Context())
	if v == nil {
		h.redirect(w, r)
		return
	}
	f, found := v.Framework(asked.Framework)
	if !found || f.Principal != h.s.Principal(r) {
		fail(w, http.StatusNotFound, offer.Refuse(offer.ReasonUnknownID, fmt.Sprintf("framework_id %.80q: must be one of yours", asked.Framework)))
		return
	}
	switch err := admit(r, &f.Framework, &asked.Task); {
	case err == nil:
		reply(w, struct{}{})
	case errors.As(err, new(*access.Denial)):
		reply(w, map[string]string{"denial": err.Error()})
	default:
		fail(w, statusOf(err), err)
	}
}

func admit(r *http.Request, f *offer.Framework, t *offer.Task) error {
	if err := offer.ValidateID("task.id", string(t.ID)); err != nil {
		return offer.Refuse(offer.ReasonInvalidField, err.Error())
	}
	ctx := r.Context()
	terms, err := access.TermsOf(ctx)
	if err != nil {
		return err
	}
	o := access.Object{User: f.User, Framework: f.ID, Task: t.ID}
	if t.Command != nil {
		o.User = cmp.Or(t.Command.User, f.User)
	}
	defaults := taskdefaults.Of(terms)
	defaults.Apply(t, nil)
	if err := terms.Admit(ctx, o, t, nil); err != nil {
		return err
	}
	if access.Can(ctx, access.RunAs, o) { // Check would audit a launch that has not happened
		return nil
	}
	return access.Check(ctx, access.RunAs, o)
}
