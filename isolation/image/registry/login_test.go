package registry

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	"github.com/stretchr/testify/require"
)

// The hosts exist only in a site's transport.
const (
	registryURL = "https://10.0.0.1"
	manifestURL = registryURL + "/v2/team/app/manifests/1"
	tokenURL    = "https://10.0.0.2/jwt/auth"
	myLogin     = "Basic bWU6c2VjcmV0"
)

// A site answers by URL, without the query, and records each request with the secrets in it.
type site struct {
	handlers map[string]http.HandlerFunc
	seen     []string
}

func (s *site) RoundTrip(r *http.Request) (*http.Response, error) {
	at := r.URL.Scheme + "://" + r.URL.Host + r.URL.Path
	s.seen = append(s.seen, strings.TrimSpace(at+" "+r.Header.Get("Authorization")+r.PostFormValue("refresh_token")))
	w := httptest.NewRecorder()
	if handler := s.handlers[at]; handler != nil {
		handler(w, r)
	} else {
		w.WriteHeader(http.StatusNotFound)
	}
	resp := w.Result()
	resp.Request = r
	return resp, nil
}

// guarded serves a manifest to requests with that authorization, and challenges all others.
func guarded(authorization string, challenges ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != authorization {
			w.Header()["Www-Authenticate"] = challenges
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", dockerManifest)
		w.Header().Set("Content-Length", "2")
		w.Header().Set("Docker-Content-Digest", digest.FromString("{}").String())
		_, _ = io.WriteString(w, "{}")
	}
}

func bearer(realm string) string {
	return `Bearer realm="` + realm + `",service=gitlab, scope="repository:team/app:pull,push"`
}

func redirect(to string) http.HandlerFunc {
	return http.RedirectHandler(to, http.StatusTemporaryRedirect).ServeHTTP
}

func issueToken(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.FormValue("service") != "gitlab" || !strings.Contains(r.FormValue("scope"), "repository:team/app:pull"):
		w.WriteHeader(http.StatusBadRequest)
	case r.PostFormValue("grant_type") == "refresh_token":
		_, _ = io.WriteString(w, `{"access_token":"T"}`)
	default:
		_, _ = io.WriteString(w, `{"token":"T"}`)
	}
}

func TestOpen_WhereALoginGoes(t *testing.T) {
	type handlers = map[string]http.HandlerFunc
	const otherPort, storage = "https://10.0.0.2:8443/jwt/auth", registryURL + ":9000/object"
	private := guarded("Bearer T", bearer(tokenURL))
	for name, c := range map[string]struct {
		user     string
		handlers handlers
		then     []string // the requests after the first
		refusal  string
	}{
		"PrivateTokenServer": {"me", handlers{manifestURL: private, tokenURL: issueToken},
			[]string{tokenURL + " " + myLogin, manifestURL + " Bearer T"}, ""},
		"Anonymous": {"", handlers{manifestURL: private, tokenURL: issueToken},
			[]string{tokenURL, manifestURL + " Bearer T"}, ""},
		"IdentityToken": {tokenUser, handlers{manifestURL: private, tokenURL: issueToken},
			[]string{tokenURL + " secret", manifestURL + " Bearer T"}, ""},
		"SecondChallenge": {"me", handlers{manifestURL: guarded("Bearer T", "Negotiate", bearer(tokenURL)), tokenURL: issueToken},
			[]string{tokenURL + " " + myLogin, manifestURL + " Bearer T"}, ""},
		"Basic": {"me", handlers{manifestURL: guarded(myLogin, `basic realm="x"`)},
			[]string{manifestURL + " " + myLogin}, ""},
		"TokenServerRedirectsToItself": {"me", handlers{manifestURL: private, tokenURL: redirect("/new"), "https://10.0.0.2/new": http.NotFound},
			[]string{tokenURL + " " + myLogin, "https://10.0.0.2/new " + myLogin}, "404"},
		"PasswordStaysAtItsOrigin": {"me", handlers{manifestURL: private, tokenURL: redirect(otherPort)},
			[]string{tokenURL + " " + myLogin, otherPort}, "404"},
		"IdentityTokenStaysAtItsOrigin": {tokenUser, handlers{manifestURL: private, tokenURL: redirect(otherPort)},
			[]string{tokenURL + " secret"}, "another host or port"},
		"PlainTextTokenServer": {"me", handlers{manifestURL: guarded("Bearer T", bearer("http://10.0.0.2/jwt/auth"))},
			nil, "http://10.0.0.2/jwt/auth"},
		"ChallengeOfAnotherOrigin": {"me", handlers{manifestURL: redirect(storage), storage: private, tokenURL: issueToken},
			[]string{storage}, "401"},
		"RefusedToken": {"me", handlers{manifestURL: guarded("Bearer other", bearer(tokenURL)), tokenURL: issueToken},
			[]string{tokenURL + " " + myLogin, manifestURL + " Bearer T"}, "the slave's login may not read it"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &site{handlers: c.handlers}
			password := "secret"
			if c.user == "" {
				password = ""
			}
			top, _, err := Open(&http.Client{Transport: s}, false, "10.0.0.1/team/app:1", c.user, password, 1<<20)
			require.NoError(t, err)

			_, _, _, err = top(t.Context())
			if c.refusal == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.refusal)
			}
			require.Equal(t, append([]string{manifestURL}, c.then...), s.seen)
		})
	}
}

func TestOpen_KeepsATokenUntilItIsRefused(t *testing.T) {
	const storage = registryURL + ":9000/object"
	s := &site{handlers: map[string]http.HandlerFunc{manifestURL: guarded("Bearer T", bearer(tokenURL)), tokenURL: issueToken}}
	top, _, err := Open(&http.Client{Transport: s}, false, "10.0.0.1/team/app:1", "me", "secret", 1<<20)
	require.NoError(t, err)
	requests := func() []string {
		s.seen = nil
		_, _, _, err := top(t.Context())
		require.NoError(t, err)
		return s.seen
	}
	require.Len(t, requests(), 3)
	require.Equal(t, []string{manifestURL + " Bearer T"}, requests())

	s.handlers[manifestURL] = guarded("Bearer U", bearer(tokenURL))
	s.handlers[tokenURL] = func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"token":"U"}`) }
	require.Equal(t, []string{manifestURL + " Bearer T", tokenURL + " " + myLogin, manifestURL + " Bearer U"}, requests())

	s.handlers[manifestURL], s.handlers[storage] = redirect(storage), guarded("")
	require.Equal(t, []string{manifestURL + " Bearer U", storage}, requests())
}

func FuzzFindChallenge(f *testing.F) {
	f.Add(`https://a/b?c=d,"e"\`, `, service = x ,scope="a`)
	f.Fuzz(func(t *testing.T, realm, rest string) {
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(realm)
		parameters, found := findChallenge(http.Header{"Www-Authenticate": {`bearer Realm="` + quoted + `"` + rest}}, "Bearer")
		require.True(t, found)
		if !strings.Contains(strings.ToLower(rest), "realm") {
			require.Equal(t, realm, parameters["realm"])
		}
	})
}
