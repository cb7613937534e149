package task_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework/clustertest"
	"github.com/meros-project/meros/framework/launcher"
	"github.com/meros-project/meros/framework/launcher/core"
	"github.com/meros-project/meros/framework/launcher/job"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/testenv"
	"github.com/meros-project/meros/offer/access"
)

// startForgetful starts a launcher that keeps the record of the last job only.
func startForgetful(t *testing.T, checker *access.Checker) (context.Context, *launcher.Launcher) {
	l, err := launcher.New(launcher.Config{Store: store.InCluster(), Core: core.Config{JoinRoles: true}, Access: checker,
		KeepCount: 1, KeepAtLeast: time.Nanosecond})
	require.NoError(t, err)
	clustertest.Start(t, clustertest.Config{Slaves: 1, Setup: func(i int, n *meros.Node) {
		if i == 0 {
			require.NoError(t, n.Register("jobs", l.Serve))
		}
	}})
	return deadline(t), l
}

// pushOut waits for a job, and makes its record go. It returns the error of a lookup.
func pushOut(ctx context.Context, t *testing.T, l *launcher.Launcher, id string) error {
	_, err := l.Wait(ctx, id)
	require.NoError(t, err)
	_, err = obey.Call(ctx, l, "", order{})
	require.NoError(t, err)
	testenv.Eventually(t, "the expiry of "+id, func() bool {
		_, err = l.Lookup(ctx, id)
		return errors.Is(err, launcher.ErrUnknownTask)
	})
	return err
}

func TestCall_RunsAnIDOnce(t *testing.T) {
	t.Parallel()
	ctx, l := startForgetful(t, nil)
	_, err := obey.Call(ctx, l, "order-17", order{})
	require.NoError(t, err)
	require.Error(t, pushOut(ctx, t, l, "order-17"))

	require.NoError(t, obey.Submit(ctx, l, "order-17", order{}))
	_, err = obey.Call(ctx, l, "order-17", order{})
	require.ErrorIs(t, err, launcher.ErrResultExpired)
	_, err = obey.Wait(ctx, l, "order-17")
	require.ErrorIs(t, err, launcher.ErrResultExpired)

	page, err := l.List(ctx, job.Query{})
	require.NoError(t, err)
	require.Len(t, page.Jobs, 1)
	require.NotErrorIs(t, pushOut(ctx, t, l, page.Jobs[0].ID), launcher.ErrResultExpired, "its ID was generated")
}

func TestHTTP_OnlyItsOwnerForgetsAnID(t *testing.T) {
	t.Parallel()
	policy, err := access.ParsePolicy([]byte(`{"rules": [{"principals": ["admin"], "grant": "admin"},
		{"principals": ["a"], "grant": "tenant", "roles": ["a"], "jobs": ["obey"]},
		{"principals": ["same-name"], "grant": "tenant", "roles": ["b"], "jobs": ["obey"]},
		{"principals": ["same-role"], "grant": "tenant", "roles": ["a"], "jobs": ["other"]}]}`))
	require.NoError(t, err)
	table, err := access.Compile(policy)
	require.NoError(t, err)
	ctx, l := startForgetful(t, &access.Checker{Authorizer: table,
		Authenticator: access.AuthenticatorFunc(func(r *http.Request) (access.Principal, error) {
			return access.Principal{Name: r.Header.Get("Caller")}, nil
		})})
	handler := l.Handler()
	expect := func(status int, caller, method, path, body string) {
		t.Helper()
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, method, "http://localhost/v1/jobs"+path, strings.NewReader(body))
		r.Header.Set("Caller", caller)
		r.Header.Set("Content-Type", "application/json")
		handler.ServeHTTP(w, r)
		require.Equal(t, status, w.Code, w.Body.String())
	}
	const submission = `{"jobs": [{"id": "x", "function": "obey", "input": {}}]}`
	expect(200, "a", "POST", "", submission)
	require.Error(t, pushOut(ctx, t, l, "x"))

	expect(200, "a", "POST", "", submission)
	expect(409, "same-name", "POST", "", submission)
	expect(403, "same-name", "DELETE", "/x", "")
	expect(403, "same-role", "DELETE", "/x", "")
	expect(410, "a", "GET", "/x", "")
	expect(200, "a", "DELETE", "/x", "")
	expect(404, "a", "GET", "/x", "")
}
