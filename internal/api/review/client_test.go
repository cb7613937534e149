package review_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/httpguard"
	"github.com/meros-project/meros/internal/api/review"
	"github.com/meros-project/meros/offer/access"
)

// A cluster is masters that answer as a test says, behind a server that checks its callers with them.
type cluster struct {
	masters map[string]http.HandlerFunc // one that is missing is down
	asked   int
	server  http.Handler
}

func newCluster(certificates bool) *cluster {
	x := &cluster{masters: map[string]http.HandlerFunc{}}
	c := review.New(review.Config{Certificates: certificates, Masters: func(context.Context) []string { return []string{"a:1", "b:1"} }, Dial: x.dial})
	x.server = (&access.Checker{Authenticator: c, Authorizer: c}).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		access.Allow(w, r, access.ReadTask, access.Object{Owner: "alice"})
	}))
	return x
}

func (x *cluster) dial(_ context.Context, address string) (net.Conn, error) {
	x.asked++
	serve := x.masters[address]
	if serve == nil {
		return nil, errors.New("down")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		if r, err := http.ReadRequest(bufio.NewReader(far)); err == nil {
			w := httptest.NewRecorder()
			serve(w, r)
			_, _ = io.Copy(io.Discard, r.Body)
			_ = w.Result().Write(far)
		}
	}()
	return near, nil
}

func (x *cluster) status(from, token string) int {
	r := httptest.NewRequest(http.MethodGet, "/files", nil)
	r.RemoteAddr = from
	r.Header.Set("Authorization", token)
	w := httptest.NewRecorder()
	x.server.ServeHTTP(w, r)
	return w.Code
}

// leader takes every token for the name of a tenant, valid for an hour.
func leader(w http.ResponseWriter, r *http.Request) {
	var q review.Question
	_ = json.NewDecoder(r.Body).Decode(&q)
	if q.Authorization != "" {
		q.Principal = access.Principal{Name: q.Authorization, Expires: time.Now().Add(time.Hour)}
	}
	_ = json.NewEncoder(w).Encode(review.Answer{Principal: q.Principal, Policy: &access.Policy{Rules: []access.Rule{{Principals: []string{"*"}, Grant: "tenant"}}}})
}

const here = "127.0.0.1:1"

func TestAnswersAreCachedAndOutliveAnOutageForAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		x := newCluster(false)
		x.masters["b:1"] = func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "http://c:1/", http.StatusTemporaryRedirect)
		}
		x.masters["c:1"] = leader
		require.Equal(t, []int{200, 200, 3}, []int{x.status(here, "alice"), x.status(here, "alice"), x.asked})
		require.Equal(t, []int{403, 403}, []int{x.status(here, "bob"), x.status(here, "")})
		require.Equal(t, 401, x.status("192.0.2.1:1", "alice"), "a token in plain text from another host")

		clear(x.masters)
		time.Sleep(9 * time.Minute)
		require.Equal(t, []int{200, 403, 503}, []int{x.status(here, "alice"), x.status(here, ""), x.status(here, "carol")})
		time.Sleep(2 * time.Minute)
		require.Equal(t, []int{503, 503}, []int{x.status(here, "alice"), x.status(here, "")}, "an outage does not remove the policy")
	})
}

func TestWithoutAPolicyNoMasterIsNeeded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		require.Equal(t, 200, newCluster(false).status(here, "Basic ignored"))
		x := newCluster(true)
		require.Equal(t, 503, x.status(here, ""), "with certificates it must have heard that there is none")
		time.Sleep(time.Minute)
		x.masters["a:1"] = http.NotFound // a master from before access control
		require.Equal(t, 401, x.status(here, ""))
		clear(x.masters)
		time.Sleep(time.Hour)
		require.Equal(t, 401, x.status(here, ""))
	})
}

func TestSetEnforced_DecidesDuringAnOutage(t *testing.T) {
	t.Parallel()
	request := httptest.NewRequest("GET", "/files/read", nil)
	c := review.New(review.Config{Certificates: true, Masters: func(context.Context) []string { return nil }})
	c.SetEnforced(false)
	_, err := c.Authenticate(request)
	require.NoError(t, err)

	c.SetEnforced(true)
	_, err = c.Authenticate(request)
	require.ErrorIs(t, err, access.ErrUnavailable)
}

// Without a TLS domain, a slave's certificate is also in the group certified.
func TestKeepSlavesOut_Certified(t *testing.T) {
	t.Parallel()
	readers := func(principals ...string) *access.Table {
		table, err := access.Compile(&access.Policy{Rules: []access.Rule{{Principals: principals, Grant: "viewer"}}})
		require.NoError(t, err)
		return table
	}
	slave := []string{access.GroupSlave, access.GroupCertified}

	for name, tc := range map[string]struct {
		table  *access.Table
		groups []string
		want   int
	}{
		"no policy":         {access.Default(), slave, http.StatusForbidden},
		"everybody reads":   {readers("*"), slave, http.StatusForbidden},
		"slaves read":       {readers("group:slave"), slave, http.StatusForbidden},
		"certificates read": {readers("group:certified"), slave, http.StatusOK},
		"with a domain":     {readers("group:certified"), slave[:1], http.StatusForbidden},
		"no role":           {access.Default(), slave[1:], http.StatusOK},
		"a second role":     {access.Default(), append([]string{access.GroupFramework}, slave...), http.StatusOK},
	} {
		x := newCluster(true)
		x.masters["a:1"] = func(w http.ResponseWriter, r *http.Request) {
			var q review.Question
			_ = json.NewDecoder(r.Body).Decode(&q)
			_ = json.NewEncoder(w).Encode(review.Answer{Principal: q.Principal, Policy: tc.table.For(q.Principal)})
		}
		client := review.New(review.Config{Certificates: true, Masters: func(context.Context) []string { return []string{"a:1"} }, Dial: x.dial})
		caller := access.AuthenticatorFunc(func(*http.Request) (access.Principal, error) {
			return access.Principal{Name: "node", Groups: tc.groups}, nil
		})

		for _, authorizer := range []access.Authorizer{client, tc.table} {
			checker := &access.Checker{Authenticator: caller, Authorizer: authorizer}
			x.server = checker.Handler(httpguard.KeepSlavesOut(authorizer, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
			assert.Equal(t, tc.want, x.status(here, ""), "%s, decided by %T", name, authorizer)
		}
	}
}

func TestCheckLocalUser_AdmitsOtherUsersTasksOnlyForRoot(t *testing.T) {
	const owner, other = 54331, 54332
	task := review.Local(httpguard.Caller{Task: true, UID: other})

	require.ErrorContains(t, review.CheckLocalUser(task, []int{owner}), "user 54332 may not use this cluster")
	require.NoError(t, review.CheckLocalUser(task, []int{owner, other}))
	require.NoError(t, review.CheckLocalUser(task, []int{0, owner}))
	require.NoError(t, review.CheckLocalUser(task, nil))
}
