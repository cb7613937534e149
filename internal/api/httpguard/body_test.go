package httpguard

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/offer/access"
)

// audited puts next behind a Checker that allows everything, and keeps the status of its record.
func audited(status *int, next http.Handler) http.Handler {
	checker := &access.Checker{Component: "test",
		Authenticator: access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) { return access.Principal{Name: "a"}, nil }),
		Authorizer:    access.AuthorizerFunc(func(context.Context, access.Principal, access.Action, access.Object) error { return nil }),
		Auditor:       access.AuditorFunc(func(r access.Record) { *status = r.Status })}
	return checker.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		access.Log(r.Context(), access.SetRole, access.Object{}, access.Allowed)
		next.ServeHTTP(w, r)
	}))
}

func TestBusy_Answer(t *testing.T) {
	for name, c := range map[string]struct {
		size, says int
		inDoubt    bool // as a relay is
		want       int
	}{
		"TakenForInvalid":      {size: 1 << 20, says: 400, want: 503},
		"TakenForBrokenRelay":  {size: 1 << 20, says: 502, inDoubt: true, want: 503},
		"RefusedForOtherCause": {size: 1 << 20, says: 403, want: 403},
		"SmallAndInvalid":      {size: smallBody, says: 400, want: 400},
		"SmallAndBrokenRelay":  {size: smallBody, says: 502, inDoubt: true, want: 502},
	} {
		t.Run(name, func(t *testing.T) {
			var logged int
			g := Wrap(Config{}, audited(&logged, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if c.inDoubt {
					doubt.Announce(w.Header(), c.says, doubt.Err)
				}
				http.Error(w, "the handler's words", c.says)
			}))).(*guard)
			g.bodies.used.Store(allBodies)

			w := httptest.NewRecorder()
			g.ServeHTTP(w, httptest.NewRequest("POST", "/", bytes.NewReader(make([]byte, c.size))))
			text := w.Body.String()
			require.Equal(t, c.want, w.Code)
			assert.Equal(t, c.want, logged, "the audit record")
			assert.Equal(t, c.inDoubt, w.Header().Get(doubt.Header) != "")
			assert.Equal(t, c.inDoubt, doubt.InAnswer(w.Code, nil, text), "released clients read no header: %s", text)
			assert.EqualValues(t, allBodies, g.bodies.used.Load(), "its share is released")
			if c.want == c.says {
				assert.Equal(t, "the handler's words\n", text)
				return
			}
			assert.Equal(t, "1", w.Header().Get("Retry-After"))
			assert.Contains(t, text, ErrBusy.Error())
			assert.NotContains(t, text, "the handler's words")
			assert.NotContains(t, text, "nothing was changed")
		})
	}
}

// A framework's API has a guard of its own behind the master's, and its own format for errors.
func TestBusy_InnerGuardAnswers(t *testing.T) {
	refuse := func(w http.ResponseWriter, _ *http.Request, status int, _ string) { http.Error(w, "inner", status) }
	inner := Wrap(Config{Refuse: refuse}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, err := io.Copy(io.Discard, r.Body)
		http.Error(w, err.Error(), http.StatusBadRequest)
	}))
	var logged int
	outer := Wrap(Config{}, audited(&logged, inner)).(*guard)
	outer.bodies.used.Store(allBodies)

	w := httptest.NewRecorder()
	outer.ServeHTTP(w, httptest.NewRequest("POST", "/", bytes.NewReader(make([]byte, 1<<20))))
	assert.Equal(t, []any{503, 503, "inner\n"}, []any{w.Code, logged, w.Body.String()})
}

// A proxy passes 100 Continue on through WriteHeader.
func TestAudit_SkipsInterimStatus(t *testing.T) {
	var logged int
	audited(&logged, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusContinue)
		w.WriteHeader(http.StatusCreated)
	})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil))
	assert.Equal(t, http.StatusCreated, logged)
}
