package chronos_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/framework/chronos"
	"github.com/meros-project/meros/internal/testutil/smtp"
)

func TestOwnersAreToldByMailAndWebhooks(t *testing.T) {
	mail, said, closed, err := smtp.Open(nil)
	require.NoError(t, err)
	t.Cleanup(closed)
	slack, posts := make(chan map[string]string, 10), make(chan map[string]string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body map[string]string
		b, _ := io.ReadAll(r.Body)
		if json.Unmarshal(b, &body) == nil {
			user, _, _ := r.BasicAuth()
			body["path"], body["user"] = r.URL.Path, user
			if r.URL.Path == "/slack" {
				slack <- body
			} else {
				posts <- body
			}
		}
	}))
	defer hook.Close()
	x := startSite(t, chronos.Config{Cluster: "east", Notify: []chronos.Notifier{chronos.Mail{Server: mail, From: "chronos@example.org"},
		chronos.Slack{URL: hook.URL + "/slack"}, chronos.Webhook{URL: hook.URL + "/hook", User: "me", Password: "x"}}})
	x.ok("POST", "/scheduler/iso8601", `{"name": "bad", "command": "exit 9", "retries": 0, "schedule": "R/2100-01-01T00:00:00Z/P1D", "owner": "ann@example.org; bob@example.org"}`)
	x.ok("PUT", "/scheduler/job/bad", "")
	text := <-said
	require.Contains(t, text, "RCPT TO:<ann@example.org>")
	require.Contains(t, text, "RCPT TO:<bob@example.org>")
	require.Contains(t, text, "Subject: [east] [Chronos] job 'bad' failed!")
	require.Contains(t, text, "exited with status 9")
	require.Contains(t, (<-slack)["text"], "[east] [Chronos] job 'bad' failed!: Job bad: after 1 attempts")
	all := <-posts
	require.Equal(t, []string{"/hook", "me", "bad", "1", "ann@example.org,bob@example.org"}, []string{all["path"], all["user"], all["job"], all["errorCount"], all["to"]})
	require.NotContains(t, all, "succeeded")

	x.ok("POST", "/scheduler/iso8601", `{"name": "quiet", "command": "true", "schedule": "R/2100-01-01T00:00:00Z/P1D", "owner": "ann@example.org"}`)
	x.ok("POST", "/scheduler/dependency", `{"name": "good", "command": "true", "parents": ["quiet"], "owner": "ann@example.org", "notifyOnSuccess": true}`)
	x.ok("PUT", "/scheduler/job/quiet", "")
	require.Contains(t, <-said, "job 'good' succeeded")
	require.Contains(t, (<-slack)["text"], "job 'good' succeeded")
	require.Equal(t, "true", (<-posts)["succeeded"])
}

// problems returns the masters' list as JSON.
func (x *site) problems() string {
	return (&site{t: x.t, url: "http://" + x.master}).ok("GET", "/problems", "")
}

func TestNotifier_ProblemLastsUntilItDeliversAgain(t *testing.T) {
	var mended atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !mended.Load() && r.URL.Path == "/slack" {
			http.NotFound(w, r)
		}
	}))
	defer hook.Close()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	x := startIdleSite(t, chronos.Config{Notify: []chronos.Notifier{chronos.Mail{Server: silent.Addr().String(), From: "chronos@example.org"},
		chronos.Slack{URL: hook.URL + "/slack"}, chronos.Webhook{URL: hook.URL}}})
	notify := func() {
		x.ok("POST", "/scheduler/iso8601", `{"name": "a", "command": "true", "schedule": "R0//P1D", "owner": "ann@example.org"}`)
		x.ok("DELETE", "/scheduler/job/a", "")
	}

	// Had Slack waited for the silent mail server's timeout, the problem would name mail too.
	notify()
	x.until(func() bool { return strings.Contains(x.problems(), `notifications by Slack"`) })
	mended.Store(true)
	notify()
	x.until(func() bool { return !strings.Contains(x.problems(), "notification-failing") })
}

func TestNotifier_BadOwnerIsTheJobsProblem(t *testing.T) {
	mail, _, closed, err := smtp.Open(nil)
	require.NoError(t, err)
	t.Cleanup(closed)
	x := startSite(t, chronos.Config{Notify: []chronos.Notifier{chronos.Mail{Server: mail, From: "chronos@example.org"}}})
	const job = `{"name": "a", "command": "false", "retries": 0, "schedule": "R0//P1D", "owner": %q}`
	x.ok("POST", "/scheduler/iso8601", fmt.Sprintf(job, "ann@example.org, the team"))
	x.ok("PUT", "/scheduler/job/a", "")
	x.until(func() bool { return strings.Contains(x.problems(), `owner \"the team\"`) })
	require.NotContains(t, x.problems(), "cannot deliver")

	x.ok("POST", "/scheduler/iso8601", fmt.Sprintf(job, "ann@example.org"))
	x.until(func() bool { return !strings.Contains(x.problems(), "notification-failing") })
}
