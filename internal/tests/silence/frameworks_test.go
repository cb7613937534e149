//go:build integration && linux

package silence

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros"
	"github.com/meros-project/meros/framework"
	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/framework/marathon"
	"github.com/meros-project/meros/framework/store"
	"github.com/meros-project/meros/internal/testutil/harness"
	"github.com/meros-project/meros/internal/testutil/smtp"
	"github.com/meros-project/meros/internal/testutil/synccluster"
)

// An inbox has all that a receiver of notifications has got.
type inbox struct{ harness.Buffer }

func (b *inbox) ServeHTTP(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&b.Buffer, r.Body) }

func (b *inbox) await(ctx context.Context, name string) error {
	return until(ctx, func() bool { return strings.Contains(b.String(), name) })
}

// notifyingChronos returns a Chronos as the user. Its work is the notice of a job's deletion.
func (w *world) notifyingChronos(to chronos.Notifier, received *inbox) func() user {
	leader, _ := w.startMaster(w.address, meros.Config{})
	return func() user {
		c, err := chronos.New(chronos.Config{Framework: framework.Config{Masters: []string{w.address}, StandBy: true},
			Store: store.InCluster(), Notify: []chronos.Notifier{to}, Logger: w.log})
		require.NoError(w, err)
		stop := synccluster.Run(w.T, c.Run)
		assert.Eventually(w, c.Leading, time.Minute, 100*time.Millisecond)

		return user{leader: leader, stop: stop, work: func(ctx context.Context) error {
			job := chronos.NewJob(newName(), "true")
			job.Schedule = "R/2099-01-01T00:00:00Z/P1D"
			job.Owner = "owner@example.org"
			stored := make(chan error, 1)
			c.AddJob(job, func(err error) { stored <- err })
			if err := <-stored; err != nil {
				return err
			}

			c.DeleteJob(job.Name, func(error) {})
			return received.await(ctx, job.Name)
		}}
	}
}

func silentWebhook(w *world) func() user {
	var received inbox
	w.serve(&received)
	return w.notifyingChronos(chronos.Webhook{URL: "http://" + peerAddress}, &received)
}

func silentMail(w *world) func() user {
	address, mails, closeServer, err := smtp.Open(nil)
	require.NoError(w, err)
	w.Cleanup(closeServer)
	var received inbox
	go func() {
		for {
			select {
			case mail := <-mails:
				fmt.Fprint(&received, mail)
			case <-w.Context().Done():
				return
			}
		}
	}()
	return w.notifyingChronos(chronos.Mail{Server: w.behindProxy(address), From: "cron@example.org"}, &received)
}

// startMarathon returns the REST API of a new instance, which says that it is at address.
func (w *world) startMarathon(address string) (api http.Handler, stop func()) {
	m, err := marathon.New(marathon.Config{Framework: framework.Config{Name: "marathon", Masters: []string{w.address}, StandBy: true},
		Store: store.InCluster(), Address: address, Hosts: []string{"*"}, Logger: w.log})
	require.NoError(w, err)
	stop = synccluster.Run(w.T, m.Run)
	time.Sleep(2 * time.Second)
	return m.Handler(), stop
}

func ask(ctx context.Context, api http.Handler, method, target, body string) error {
	request := httptest.NewRequestWithContext(ctx, method, "http://127.0.0.1"+target, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	request.RemoteAddr = "127.0.0.1:9"
	answer := httptest.NewRecorder()
	api.ServeHTTP(answer, request)
	if answer.Code >= 300 {
		return fmt.Errorf("%d: %s", answer.Code, answer.Body)
	}
	return ctx.Err()
}

func silentSubscriber(w *world) func() user {
	var received inbox
	w.serve(&received)
	leader, _ := w.startMaster(w.address, meros.Config{})
	return func() user {
		api, stop := w.startMarathon("127.0.0.1:2")
		assert.NoError(w, ask(w.Context(), api, http.MethodPost, "/v2/eventSubscriptions?callbackUrl=http://"+peerAddress, ""))

		return user{leader: leader, stop: stop, work: func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // an event is posted only once
			defer cancel()
			name := newName()
			if err := ask(ctx, api, http.MethodPost, "/v2/groups", fmt.Sprintf(`{"id": %q}`, name)); err != nil {
				return err
			}
			return received.await(ctx, name)
		}}
	}
}

// silentAskedFramework has a leading Marathon that its master still reaches.
func silentAskedFramework(w *world) func() user {
	w.startMaster(w.address, meros.Config{})
	leading, _ := w.startMarathon(peerAddress)
	w.serve(leading)
	return func() user {
		standby, stop := w.startMarathon("127.0.0.1:2")
		return user{stop: stop, work: func(ctx context.Context) error { return ask(ctx, standby, http.MethodGet, "/v2/apps", "") }}
	}
}

// A leading Chronos may take its Patience, a minute, to store a change.
func TestChronosStandby_WaitsForASlowLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newVirtualWorld(t)
		w.startMaster(w.address, meros.Config{})
		start := func(address string) http.Handler {
			c, err := chronos.New(chronos.Config{Framework: framework.Config{Name: "chronos", Masters: []string{w.address}, StandBy: true},
				Store: store.InCluster(), Address: address, Hosts: []string{"*"}, Logger: w.log})
			require.NoError(t, err)
			t.Cleanup(synccluster.Run(t, c.Run))
			time.Sleep(2 * time.Second)
			return c.Handler()
		}
		leading := start(peerAddress)
		w.serve(http.HandlerFunc(func(answer http.ResponseWriter, r *http.Request) {
			time.Sleep(time.Minute)
			leading.ServeHTTP(answer, r)
		}))
		standby := start("127.0.0.1:2")
		list := func() error { return ask(t.Context(), standby, http.MethodGet, "/v1/scheduler/jobs", "") }
		require.NoError(t, list())

		w.firewall.silence()
		requireWithin(t, time.Minute+undelayed, "a request to a silent leader", func() { assert.ErrorContains(t, list(), "502") })
	})
}
