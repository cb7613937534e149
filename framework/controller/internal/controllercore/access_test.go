package controllercore

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/offer"
)

// The fixture must never change. Ann owns both objects, and wrote "open" before she had a default.
func TestAccess_ChangesOnlyWithTheSpec(t *testing.T) {
	w := openFile(t, "testdata/store-access.txt", "", 2, func(_ Input, r *Result) {
		r.Starts = []Start{{Key: "k", Template: Template{Task: &core.Task{}}}}
	})
	w.cfg.Admit = func(old *Record, spec json.RawMessage, _ bool) (_, _ json.RawMessage, _ error) {
		return spec, old.Status, nil
	}
	// latest returns the access in the last Authorize for an object.
	latest := func(name string) (access offer.ServiceAccess) {
		for _, ask := range effectsOf[Authorize](w) {
			if ask.Name == name {
				access = ask.Access
			}
		}
		return access
	}
	apply := func(who, name, spec string, access offer.ServiceAccess) offer.ServiceAccess {
		w.step(Asked{Request: Request{Verb: Apply, Name: name, Spec: []byte(spec), Caller: Caller{Name: who, Remote: who != ""}, Access: access}})
		o, _ := w.objects.Get(name)
		require.JSONEq(t, spec, string(o.Spec))
		require.Equal(t, o.Access, latest(name))
		return o.Access
	}
	require.Equal(t, offer.AccessTenant, latest("private"))
	require.Equal(t, offer.AccessDefault, apply("ann", "open", `{"n":1}`, offer.AccessTenant), "the same spec")
	require.Equal(t, offer.AccessTenant, apply("ann", "open", `{"n":2}`, offer.AccessTenant))
	require.Equal(t, offer.AccessTenant, apply("root", "private", `{"n":2}`, offer.AccessAnyone), "an editor")
	require.Equal(t, offer.AccessTenant, apply("", "private", `{"n":3}`, offer.AccessDefault), "the program")
	require.Equal(t, offer.AccessTenant, apply("ann", "private", `{"n":4}`, offer.AccessDefault), "the owner has no default any more")
	require.Equal(t, offer.AccessAnyone, apply("ann", "private", `{"n":5}`, offer.AccessAnyone))
}
