package chronos

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/store"
)

type notifierFunc func(Notice) error

func (f notifierFunc) Notify(_ context.Context, n Notice) error { return f(n) }

func TestNotifier_RetriesTemporaryFailuresForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := map[string]int{}
		var last time.Time
		n := newNotifier([]Notifier{notifierFunc(func(n Notice) error {
			for _, to := range n.To {
				attempts[to]++
			}
			switch {
			case n.Subject == "greylisted" && attempts["bob"] < 3:
				return &temporaryError{errors.New("451"), []string{"bob"}}
			case n.Subject == "down":
				last = time.Now()
				return &temporaryError{errors.New("refused"), n.To}
			case n.Subject == "refused":
				return errors.New("550")
			}
			return nil
		})}, slog.New(slog.DiscardHandler))
		began := time.Now()
		n.add(Notice{Subject: "down", To: []string{"dan"}})
		n.add(Notice{Subject: "greylisted", To: []string{"ann", "bob"}})
		n.add(Notice{Subject: "refused", To: []string{"cy"}})
		ctx, cancel := context.WithTimeout(t.Context(), 3*retryFor)
		defer cancel()
		require.NoError(t, n.run(ctx))
		require.Equal(t, []int{1, 3, 1}, []int{attempts["ann"], attempts["bob"], attempts["cy"]})
		require.WithinDuration(t, began.Add(retryFor), last, longestRetry)
		require.Empty(t, n.retries)
	})
}

func TestWebhook_TemporaryStatuses(t *testing.T) {
	for status, want := range map[int]bool{404: false, 429: true, 503: true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		err := Webhook{URL: server.URL}.Notify(t.Context(), Notice{})
		server.Close()
		require.Error(t, err)
		_, temporary := errors.AsType[*temporaryError](err)
		require.Equal(t, want, temporary, status)
	}
}

func TestNotifier_SuccessesLeaveRoomForFailures(t *testing.T) {
	n := newNotifier([]Notifier{Slack{}}, slog.New(slog.DiscardHandler))
	for _, succeeded := range []bool{true, false} {
		before := len(n.queue)
		for range maxNotices + 1 {
			n.add(Notice{Succeeded: succeeded})
		}
		require.Len(t, n.queue, before+maxNotices/2)
	}
}

func TestNotifier_NamesMistakesWithoutALogger(t *testing.T) {
	defer slog.SetDefault(slog.Default())
	for want, to := range map[string][]Notifier{
		"no notifier is configured": nil,
		"a notifier has no URL":     {Webhook{}},
	} {
		t.Run(want, func(t *testing.T) {
			var log strings.Builder
			slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
			c, err := New(Config{Store: store.Memory(), Notify: to})
			require.NoError(t, err)

			c.tell.add(Notice{Succeeded: true})
			c.tell.add(Notice{Succeeded: true})
			require.Equal(t, 1, strings.Count(log.String(), want))
		})
	}
}

func TestNotifier_ReturnsAPanic(t *testing.T) {
	n := newNotifier([]Notifier{notifierFunc(func(Notice) error { panic("bug") })}, slog.New(slog.DiscardHandler))
	n.add(Notice{})
	require.ErrorContains(t, n.run(t.Context()), "panic: bug")
}
