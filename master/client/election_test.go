package client

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/internal/api/recovery"
	"github.com/meros-project/meros/internal/base/doubt"
	"github.com/meros-project/meros/internal/base/sendonce"
)

func TestAwaitRecovery(t *testing.T) {
	t.Parallel()
	var back atomic.Bool
	leader := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case back.Load():
		case r.Header.Get(recovery.Header) == "":
			w.WriteHeader(http.StatusNotFound)
		default:
			w.Header().Set(recovery.Header, "true")
			w.WriteHeader(http.StatusServiceUnavailable)
			_, _ = io.WriteString(w, `{"error": "a slave is away"}`)
		}
	}))
	defer leader.Close()
	follower := httptest.NewServer(http.RedirectHandler(leader.URL+"/tasks", http.StatusTemporaryRedirect))
	defer follower.Close()
	read := func(cfg Config) error {
		return newClient(t, cfg, follower.URL).Do(t.Context(), http.MethodGet, "/tasks", nil, nil)
	}
	require.ErrorIs(t, read(Config{}), ErrNotFound)
	require.NoError(t, read(Config{AwaitRecovery: func(reason string, _ time.Duration) {
		require.Equal(t, "a slave is away", reason)
		back.Store(true)
	}}))
}

// A deletion that an election interrupts may have worked, although its repeat finds nothing.
func TestDo_SaysThatAnInterruptedChangeMayHaveWorked(t *testing.T) {
	t.Parallel()
	remove := func(first func(http.ResponseWriter)) error {
		var asked atomic.Bool
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete && !asked.Swap(true) {
				first(w)
				return
			}
			w.WriteHeader(http.StatusNotFound)
		}))
		defer master.Close()
		err := newClient(t, Config{}, master.URL, master.URL).Do(t.Context(), http.MethodDelete, "/secrets/a", nil, nil)
		require.ErrorIs(t, err, ErrNotFound)
		return err
	}
	unavailable := func(why string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) { http.Error(w, why, http.StatusServiceUnavailable) }
	}
	require.ErrorContains(t, remove(func(http.ResponseWriter) { panic(http.ErrAbortHandler) }), doubt.Unknown)
	require.ErrorContains(t, remove(unavailable("the master lost leadership; the outcome is unknown")), doubt.Unknown)
	require.ErrorContains(t, remove(func(w http.ResponseWriter) {
		w.Header().Set(doubt.Header, "true")
		unavailable("in other words")(w)
	}), doubt.Unknown)
	require.NotContains(t, remove(unavailable("no master is the leader")).Error(), doubt.Unknown)
}

// A standby answers 502 if the leader dies while it relays a request.
func TestDo_SaysThatARelayedRunMayHaveStarted(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusBadGateway, http.StatusGatewayTimeout, http.StatusConflict} {
		standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		defer standby.Close()

		err := newClient(t, Config{}, standby.URL).Do(sendonce.Mark(t.Context()), http.MethodPut, "/job/a", nil, nil)
		require.ErrorAs(t, err, new(*Error))
		if status == http.StatusConflict {
			require.NotContains(t, err.Error(), doubt.Unknown)
		} else {
			require.ErrorContains(t, err, doubt.Unknown)
		}
	}
}

// Package volumes relies on this, and programs on getting a bare *Error.
func TestDo_ErrorCarriesTheServersDoubt(t *testing.T) {
	t.Parallel()
	for _, inDoubt := range []bool{true, false} {
		master := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if inDoubt {
				w.Header().Set(doubt.Header, "true")
			}
			http.Error(w, "in other words", http.StatusInternalServerError)
		}))
		defer master.Close()

		err := newClient(t, Config{}, master.URL).Do(t.Context(), http.MethodPut, "/secrets/a", nil, nil)
		require.IsType(t, new(Error), err)
		require.Equal(t, inDoubt, errors.Is(err, doubt.Err))
	}
}
