package main

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/slave"
)

// frozen is the address of a program that takes connections and says nothing. It calls reached for each.
func frozen(t *testing.T, reached func()) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			t.Cleanup(func() { _ = conn.Close() })
			reached()
		}
	}()
	return ln.Addr().String()
}

func TestAMasterThatHangsHoldsUpNobody(t *testing.T) {
	t.Parallel()
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, `"`+r.URL.Path+`"`) }))
	defer healthy.Close()
	f := masterFlags{addresses: []string{frozen(t, func() {}), healthy.Listener.Addr().String()}}
	answer := ""
	require.NoError(t, f.ask(t.Context(), "GET", "/members", nil, &answer))
	require.Equal(t, "/members", answer)
	require.NoError(t, f.stream(t.Context(), "POST", "/snapshot", func(r io.Reader) error {
		b, err := io.ReadAll(r)
		answer = string(b)
		return err
	}))
	require.Equal(t, `"/snapshot"`, answer)
	err, _ := f.trouble(t.Context())
	require.NoError(t, err)

	// A leader that has just hung is still named, until the others have elected another.
	var asked atomic.Int64
	late := frozen(t, func() {})
	follower := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/members" && asked.Add(1) == 1 {
			http.Redirect(w, r, "http://"+late+"/members", http.StatusTemporaryRedirect)
			return
		}
		_, _ = io.WriteString(w, `"elected"`)
	}))
	defer follower.Close()
	require.NoError(t, (&masterFlags{addresses: []string{late, follower.Listener.Addr().String()}}).ask(t.Context(), "GET", "/members", nil, &answer))
	require.Equal(t, "elected", answer)
}

func TestAStreamEndsWhenNothingComesForAWhile(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		silent := time.AfterFunc(askTimeout, func() { _ = there.Close() })
		go func() {
			for range 10 {
				time.Sleep(askTimeout - time.Second)
				_, _ = there.Write([]byte("x"))
			}
		}()
		begun := time.Now()
		b, err := io.ReadAll(&timedReader{here, silent})
		require.NoError(t, err)
		require.Equal(t, "xxxxxxxxxx", string(b))
		require.Equal(t, 10*(askTimeout-time.Second)+askTimeout, time.Since(begun))
	})
}

func TestAnInterruptEndsTheWaitForASlaveThatHangs(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancelCause(t.Context())
	address := frozen(t, func() { cancel(&interruption{syscall.SIGINT}) })
	_, err := (&masterFlags{addresses: []string{address}}).openSession(ctx, address, slave.SessionRequest{})
	require.Equal(t, exitCode(130), err)
}
