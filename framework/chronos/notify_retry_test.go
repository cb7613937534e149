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
		n := newOutbox(notifierFunc(func(n Notice) error {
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
		}), slog.New(slog.DiscardHandler))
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
	for status, want := range map[int]bool{404: false, 408: true, 429: true, 503: true} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		err := Webhook{URL: server.URL}.Notify(t.Context(), Notice{})
		server.Close()
		require.Error(t, err)
		_, temporary := errors.AsType[*temporaryError](err)
		require.Equal(t, want, temporary, status)
	}
}

func TestNotifier_SuccessesLeaveRoomForFailures(t *testing.T) {
	n := newOutbox(Slack{}, slog.New(slog.DiscardHandler))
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

			c.enqueue(Notice{Succeeded: true})
			c.enqueue(Notice{Succeeded: true})
			require.Equal(t, 1, strings.Count(log.String(), want))
		})
	}
}

func TestNotifier_ReturnsAPanic(t *testing.T) {
	n := newOutbox(notifierFunc(func(Notice) error { panic("bug") }), slog.New(slog.DiscardHandler))
	n.add(Notice{})
	require.ErrorContains(t, n.run(t.Context()), "panic: bug")
}

type throttled struct{ error }

func (throttled) RetryAfter() time.Duration { return 10 * time.Minute }

func TestNotifier_RetryAfterPausesAllNotices(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var attempts []time.Duration
		o := newOutbox(notifierFunc(func(Notice) error {
			attempts = append(attempts, time.Since(began))
			if len(attempts) == 1 {
				return &temporaryError{error: throttled{errors.New("429")}}
			}
			return nil
		}), slog.New(slog.DiscardHandler))
		var failing []bool
		o.report = func(_ *delivery, _ error, since time.Time) { failing = append(failing, !since.IsZero()) }
		o.add(Notice{})
		o.add(Notice{})

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		require.NoError(t, o.run(ctx))
		require.Equal(t, []time.Duration{0, 10 * time.Minute, 10 * time.Minute}, attempts)
		require.True(t, failing[0])
		require.False(t, failing[2])
	})
}

func TestNotifier_OwnNotifiersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, release := 0, make(chan error)
		own := notifierFunc(func(Notice) error {
			calls++
			return <-release
		})
		c, err := New(Config{Store: store.Memory(), Notify: []Notifier{own, own}})
		require.NoError(t, err)
		for _, o := range c.outboxes {
			go o.run(t.Context())
		}

		c.enqueue(Notice{})
		for want := 1; want <= 2; want++ {
			synctest.Wait()
			require.Equal(t, want, calls)
			release <- nil
		}
	})
}

// At the stop, one notice waits for its retry, one is being sent, and one is queued.
func TestNotifier_LogsWhatAStopDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var log strings.Builder
		o := newOutbox(notifierFunc(func(n Notice) error {
			if n.Subject == "second" {
				stop()
			}
			return &temporaryError{error: errors.New("502")}
		}), slog.New(slog.NewTextHandler(&log, nil)))

		for _, subject := range []string{"first", "second", "third"} {
			o.add(Notice{Subject: subject})
		}
		require.NoError(t, o.run(ctx))
		require.Contains(t, log.String(), "count=3")
	})
}
