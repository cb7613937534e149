package work

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/meros-project/meros/master/client"
	"github.com/meros-project/meros/offer"
)

func TestTaskFeed_EndsWhenTheCertificateIsRevoked(t *testing.T) {
	t.Parallel()
	revoked := &client.Error{Status: http.StatusUnauthorized, Message: "the certificate has been revoked"}
	feed := taskFeed(func(context.Context) ([]client.Task, bool, error) { return nil, false, revoked })
	_, err := feed.await(t.Context(), func(err error) { t.Fatalf("it goes on: %v", err) })
	require.ErrorIs(t, err, revoked)
}

// onDeadSlave returns a task whose slave never answers, and is unreachable for the leader.
func onDeadSlave(t *testing.T) (context.Context, *client.Client, client.Task) {
	slave := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	t.Cleanup(slave.Close)
	routes := http.NewServeMux()
	routes.HandleFunc("/slaves", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"slaves": [{"id": "s-1", "state": "unreachable"}]}`)
	})
	master := httptest.NewServer(routes)
	t.Cleanup(master.Close)

	c, err := client.New(client.Config{Masters: []string{master.Listener.Addr().String()}})
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	t.Cleanup(cancel)
	return ctx, c, client.Task{ID: "job", Slave: "s-1", SlaveAddress: slave.Listener.Addr().String(), State: offer.Running}
}

func jobHasEnded(context.Context) ([]client.Task, bool, error) { return nil, true, nil }

func TestLogs_FollowsTheRetryOfAnAttemptOnADeadSlave(t *testing.T) {
	t.Parallel()
	ctx, c, task := onDeadSlave(t)
	retries := []client.Task{{ID: "job.2"}}
	feed := taskFeed(func(context.Context) ([]client.Task, bool, error) { return retries, false, nil })
	var notices strings.Builder

	next, err := feed.printAttempt(ctx, c, task, io.Discard, client.OutputOptions{Follow: true, Warn: func(err error) { notices.WriteString(err.Error()) }})

	require.NoError(t, err)
	require.Equal(t, retries, next)
	require.Contains(t, notices.String(), "following its retry, job.2")
}

func TestLogs_FailsWhenAJobEndsOnADeadSlave(t *testing.T) {
	t.Parallel()
	ctx, c, task := onDeadSlave(t)

	_, err := taskFeed(jobHasEnded).printAttempt(ctx, c, task, io.Discard, client.OutputOptions{Follow: true, Warn: func(error) {}})

	require.ErrorIs(t, err, errLeftBehind)
}

func TestLogs_EndsWithAnArrayThatHadAMemberOnADeadSlave(t *testing.T) {
	t.Parallel()
	ctx, c, task := onDeadSlave(t)
	logs := &mergedLogs{client: c, subject: &subject{kind: kindBatch}, tasks: []client.Task{task}, later: jobHasEnded, read: map[string]offer.TaskID{}}
	var notice error

	err := logs.print(ctx, io.Discard, client.OutputOptions{Follow: true, Warn: func(err error) { notice = err }})

	require.NoError(t, err)
	require.ErrorIs(t, notice, errLeftBehind)
	require.Empty(t, logs.read)
}

func TestLogs_ExplainsARefusalForAnEndedTask(t *testing.T) {
	t.Parallel()
	slave := httptest.NewServer(asAnySlave(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "not allowed", http.StatusForbidden)
	})))
	defer slave.Close()
	ctx, c, task := onDeadSlave(t)
	task.SlaveAddress = slave.Listener.Addr().String()

	_, err := taskFeed(nil).printAttempt(ctx, c, task, io.Discard, client.OutputOptions{})
	require.ErrorContains(t, err, "not allowed")
	require.NotContains(t, err.Error(), "deleted")

	task.State = offer.Finished
	_, err = taskFeed(nil).printAttempt(ctx, c, task, io.Discard, client.OutputOptions{})
	require.ErrorContains(t, err, "deleted the task's sandbox")
}
