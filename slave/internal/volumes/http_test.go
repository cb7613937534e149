package volumes

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/core/slavecore"
	"github.com/meros-project/meros/offer"
	"github.com/meros-project/meros/offer/access"
)

// A check may wait for a master, and other callers' lists must not wait with it.
func TestListVolumes_AuthorizesWithoutTheLock(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, volume := volumeOf("db", "v-1", 64)
	view := &slavecore.View{Slave: offer.Slave{Resources: volume}}
	s := New(Env{WorkDir: func() string { return dir }, View: func(context.Context) *slavecore.View { return view }})
	s.Apply(volume, nil)

	asked := false
	checker := access.Checker{Authorizer: access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error {
		asked = true
		require.True(t, s.copies.measuring.TryLock())
		s.copies.measuring.Unlock()
		return nil
	})}
	ctx := checker.Context(t.Context(), access.Principal{Name: "ops"}, "", "")
	w := httptest.NewRecorder()
	s.ServeList(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/volumes", nil))
	require.True(t, asked)
	require.Contains(t, w.Body.String(), `"bytes"`)
}

func TestVolumeRight_NeedsTheAppAndTheRole(t *testing.T) {
	t.Parallel()
	policy, err := access.Compile(&access.Policy{Rules: []access.Rule{{Principals: []string{"ann"}, Grant: "tenant", Roles: []string{"a"}, Apps: []string{"/a"}}}})
	require.NoError(t, err)
	checker := &access.Checker{Authorizer: policy,
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "ann"}, nil })}
	const uuid = ".ac7db6d1-6785-4add-9c7c-4735c458bae9"
	got := map[string]bool{}
	want := map[string]bool{"a a_db" + uuid + ".0": true, "a a_pod" + uuid + ".main.1": true,
		"b a_db" + uuid + ".0": false, "a b_db" + uuid + ".0": false, "a a.b" + uuid + ".0": false, "a a_db.0": false}
	checker.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for name := range want {
			a, o := volumeRight(r.Context(), name[:1], name[2:])
			got[name] = access.Can(r.Context(), a, o)
		}
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	require.Equal(t, want, got)
}
